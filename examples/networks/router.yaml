# Robots in separate networks communicate through a router, started with `zenohd --listen tcp/0.0.0.0:7451`.
# Messages are signed, so the router can drop them but cannot change them.
# On every robot: dgorl agent --robot NAME --team router.yaml --key NAME.key --stdin
team: lab
robots:                         # replace these public keys with the lines that `dgorl keys` prints
  r1: {key: TSzzAhTMiCI0b1vZe5Xb/GECds2KBkZ7ofbDhDRzhnI=}
  r2: {key: WBaLNLMcWhXk3FDmSFj/CM6lM9HVof0XmNuFM9J3//w=}
  r3: {key: sajW1tzItawIWbvEnxOmR1+QxdvlfmCKwTd3V8VcADs=}
transport:
  mode: client
  connect: [tcp/127.0.0.1:7451] # the router's address
  encrypt: false                # this router has no TLS; for one that has, give `tls` as in tls.yaml instead
