# What community.aws's modules make of ECS, played twice: the second time everything is as it is wanted.
- hosts: localhost
  gather_facts: false
  tasks:
    - name: cluster
      community.aws.ecs_cluster:
        name: shop
        state: present
        capacity_providers: [FARGATE, FARGATE_SPOT]
        capacity_provider_strategy: [{ capacity_provider: FARGATE, base: 1, weight: 1 }]

    - name: tags
      community.aws.ecs_tag: { cluster_name: shop, resource_type: cluster, tags: { team: shop } }

    - name: task definition
      community.aws.ecs_taskdefinition:
        family: web
        state: present
        containers:
          - name: web
            image: nginx:1
            essential: true
            memory: 64
            command: []
            portMappings: [{ containerPort: 80, hostPort: 0 }]
            environment: [{ name: STAGE, value: test }]
            mountPoints: [{ sourceVolume: scratch, containerPath: /scratch }]
            logConfiguration: { logDriver: json-file, options: { max-size: 1m } }
        volumes: [{ name: scratch }]

    - name: service
      community.aws.ecs_service:
        name: web
        state: present
        task_definition: web:1
        desired_count: 2
        deployment_configuration: { maximum_percent: 200, deployment_circuit_breaker: { enable: true, rollback: true } }
        placement_strategy: [{ type: spread, field: "attribute:ecs.availability-zone" }]
        tags: { team: shop }

    - name: task
      # The module passes this name to ListTasks as a family, where ECS refuses a revision.
      community.aws.ecs_task: { operation: run, task_definition: web, count: 1, started_by: ansible }
      # It never finds the one that runs, on AWS neither.
      changed_when: false
