# Old instances are drained, one zone after the other, while new ones of another type take their tasks; then they go.
title: A fleet is replaced
until: 40m

instances:
  - { name: old-a, zone: us-east-1a, type: m5.large, count: 3 }
  - { name: old-b, zone: us-east-1b, type: m5.large, count: 3 }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }

services:
  - name: web
    task_definition: web-1.json
    desired_count: 24
    request:
      placementStrategy: [{ type: spread, field: instanceId }]
      deploymentConfiguration: { minimumHealthyPercent: 100, maximumPercent: 150 }

events:
  - { at: 2m, add: { name: new-a, zone: us-east-1a, type: c6g.xlarge, count: 2 } }
  - { at: 2m, add: { name: new-b, zone: us-east-1b, type: c6g.xlarge, count: 2 } }
  - { at: 4m, drain: { group: old-a } }
  - { at: 14m, drain: { group: old-b } }
  - { at: 24m, terminate: { group: old-a } }
  - { at: 24m, terminate: { group: old-b } }

expect:
  - healthy_never_below_minimum: { service: web }
  - running_never_below: { service: web, count: 24 }
  - no_task_on: { group: old-a, from: 14m }
  - no_task_on: { group: old-b, from: 24m }
  - unsteady_at_most: { service: web, time: 2m }
  - steady: { service: web }
