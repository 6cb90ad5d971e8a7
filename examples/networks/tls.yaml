# Mutual TLS with your own certificate authority instead of the team's keys, as a router needs it.
# Every robot has ca.pem, its NAME.pem and NAME.key.pem beside this file; the certificate names the address in
# `addresses` (subjectAltName). On every robot: dgorl agent --robot NAME --team tls.yaml --key NAME.key --stdin
team: lab
robots:                         # replace these public keys with the lines that `dgorl keys` prints
  r1: {key: TSzzAhTMiCI0b1vZe5Xb/GECds2KBkZ7ofbDhDRzhnI=}
  r2: {key: WBaLNLMcWhXk3FDmSFj/CM6lM9HVof0XmNuFM9J3//w=}
  r3: {key: sajW1tzItawIWbvEnxOmR1+QxdvlfmCKwTd3V8VcADs=}
transport:
  addresses:
    r1: tls/127.0.0.1:7451
    r2: tls/127.0.0.1:7452
    r3: tls/127.0.0.1:7453
  tls:
    authority: ca.pem
    certificate: "{robot}.pem"
    key: "{robot}.key.pem"      # the certificate's private key, not the robot's signing key
