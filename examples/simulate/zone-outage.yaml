# A zone loses power for fifteen minutes: what ran there starts elsewhere, and the zones are rebalanced once it is back.
title: A zone is lost, and comes back
until: 45m

instances:
  - { zone: us-east-1a, type: m5.large, count: 2 }
  - { zone: us-east-1b, type: m5.large, count: 2 }
  - { zone: us-east-1c, type: m5.large, count: 2 }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }

services:
  - name: web
    task_definition: web-1.json
    desired_count: 9
    request:
      availabilityZoneRebalancing: ENABLED
      placementStrategy: [{ type: spread, field: "attribute:ecs.availability-zone" }]
      deploymentConfiguration: { minimumHealthyPercent: 66, maximumPercent: 200 }

requests:
  - { service: web, a_second: 900, takes: 80ms }

events:
  - { at: 2m, lose: { zone: us-east-1b } }
  - { at: 4m, crash_leader: { back_after: 30s } }
  - { at: 17m, restore: { zone: us-east-1b } }

expect:
  - running_never_below: { service: web, count: 6 }
  - no_task_on: { zone: us-east-1b, from: 10m, until: 16m }
  - unsteady_at_most: { service: web, time: 4m }
  - steady: { service: web, at: 15m }
  - event: { service: web, text: is AZ balanced, after: 17m, by: 20m }
  - running_never_below: { service: web, count: 9, from: 40m }
