# A policy follows a Monday's load. A scheduled action prepares for lunch, but the burst at 20:00 is faster than the policy.
title: A day of auto scaling
until: 24h
starts: Mon 00:00

instances:
  - { zone: us-east-1a, type: c5.xlarge }
  - { zone: us-east-1b, type: c5.xlarge }

images:
  - { image: "registry.example/web:*", pull: 2s-6s, start: 1s, ready_after: 12s-18s, stop: 1s-3s }

services:
  - name: web
    task_definition: web-1.json
    desired_count: 2
    scaling:
      min: 2
      max: 24
      policies:
        - PolicyName: cpu
          PolicyType: TargetTrackingScaling
          TargetTrackingScalingPolicyConfiguration:
            TargetValue: 60
            ScaleOutCooldown: 60
            PredefinedMetricSpecification: { PredefinedMetricType: ECSServiceAverageCPUUtilization }
      scheduled_actions:
        - { ScheduledActionName: lunch, Schedule: "cron(50 11 ? * MON-FRI *)", ScalableTargetAction: { MinCapacity: 16 } }
        - { ScheduledActionName: afternoon, Schedule: "cron(0 13 ? * MON-FRI *)", ScalableTargetAction: { MinCapacity: 2 } }

load:
  - service: web
    a_task_takes: 100
    points:
      - { at: 6h, load: 50 }
      - { at: 9h, load: 400 }
      - { at: 12h, load: 450 }
      - { at: 12h2m, load: 1100 }
      - { at: 14h, load: 500 }
      - { at: 20h, load: 250 }
      - { at: 20h2m, load: 900 }
      - { at: 22h, load: 50 }

requests:
  - { service: web, takes: 40ms }

expect:
  - running_never_below: { service: web, count: 2 }
  - steady: { service: web, at: 24h }
