# This machine as a container instance. See reference/configuration.md in /usr/share/doc/drydock/docs.
cluster: default              # must exist: drydock cluster create
controllers: ["127.0.0.1:7700"]
data_dir: /var/lib/drydock/agent
runtime: docker               # waits for an engine; `simulated` needs none
availability_zone: us-east-1a
