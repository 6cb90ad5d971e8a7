"""Reports radios that have fallen silent within the reach of their partners. It changes no pose."""
