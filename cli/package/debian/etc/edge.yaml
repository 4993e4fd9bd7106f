# The traffic of load balancers on this machine. See operations/edge.md and reference/configuration.md in /usr/share/doc/drydock/docs.
controllers: ["127.0.0.1:7700"]
data_dir: /var/lib/drydock/edge
