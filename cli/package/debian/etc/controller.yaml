# A cluster of one controller, which only this machine reaches. For several machines, change this before the first start.
# See operations/clusters.md and reference/configuration.md in /usr/share/doc/drydock/docs.
name: one
data_dir: /var/lib/drydock/controller
api: { listen: "127.0.0.1:7700" }
aws: { listen: "127.0.0.1:4566" }
peer: { listen: "127.0.0.1:7701" }
secrets_key: /etc/drydock/secrets.key
initial:
  - { name: one, api_address: "127.0.0.1:7700", peer_address: "127.0.0.1:7701" }
region: us-east-1             # region and account are in every ARN: they can't be changed later
account_id: "000000000000"
