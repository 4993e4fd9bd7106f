# Subnets with their addresses, and what security groups let in: docs/services/networking.md.
subnets:
  - { id: subnet-0aaaaaaaaaaaaaaa0, availabilityZone: us-east-1a, cidr: 10.77.0.0/20 }
  - { id: subnet-0bbbbbbbbbbbbbbb0, availabilityZone: us-east-1b, cidr: 10.77.16.0/20 }
securityGroups: [sg-0web0000000000000, sg-0api0000000000000]
securityGroupRules:
  # Everybody reaches the web servers, and they alone the API behind them.
  - { groupId: sg-0web0000000000000, ipProtocol: tcp, fromPort: 8080, toPort: 8080, cidrIpv4: 0.0.0.0/0 }
  - { groupId: sg-0api0000000000000, ipProtocol: tcp, fromPort: 8080, toPort: 8080, referencedGroupId: sg-0web0000000000000 }
