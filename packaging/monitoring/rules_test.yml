# Run with 'promtool test rules rules_test.yml'. Each test lists all alerts that fire, so it also shows that the others
# do not.

rule_files:
  - rules.yml

tests:
  - name: a change of leader and a node in maintenance raise no alert
    interval: 1m
    input_series:
      - { series: 'up{job="microtome", instance="c1"}', values: 1x30 }
      - { series: 'up{job="other", instance="x"}', values: 0x30 }
      - { series: 'microtome_raft_is_leader{job="microtome", instance="c1"}', values: 1x9 0x20 }
      - { series: 'microtome_raft_is_leader{job="microtome", instance="c2"}', values: 0x10 1x19 }
      - { series: 'microtome_node_up{job="microtome", instance="c1", node="n-1", name="a"}', values: 0x30 }
      - { series: 'microtome_node_in_maintenance{job="microtome", instance="c1", node="n-1", name="a"}', values: 1x30 }
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: [] }

  - name: all coordinators are down
    interval: 1m
    input_series:
      - { series: 'up{job="microtome", instance="c1"}', values: 1 0x10 }
      - { series: 'microtome_raft_is_leader{job="microtome", instance="c1"}', values: 1 stale }
    promql_expr_test:
      - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="MicrotomeScrapeFailing", instance="c1"}', value: 1 }
          - { labels: '{alertname="MicrotomeNoLeader"}', value: 1 }

  - name: a source cannot be read
    interval: 1m
    input_series:
      - { series: 'microtome_alerts{job="microtome", instance="c1"}', values: 0 1x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="MicrotomeOwnAlerts"}', value: 1 }

  - name: one coordinator fails, then a second
    interval: 1m
    input_series:
      - { series: 'microtome_coordinators{job="microtome", instance="c1"}', values: 3x20 }
      - { series: 'microtome_coordinators_up{job="microtome", instance="c1"}', values: 2x10 1x9 }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="MicrotomeCoordinatorDown"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="MicrotomeCoordinatorDown"}', value: 1 }
          - { labels: '{alertname="MicrotomeMajorityLost"}', value: 1 }

  - name: the alert for a node outlasts a change of leader
    interval: 1m
    input_series:
      - { series: 'microtome_node_up{job="microtome", instance="c1", node="n-1", name="a"}', values: 0x3 stale }
      - { series: 'microtome_node_in_maintenance{job="microtome", instance="c1", node="n-1", name="a"}', values: 0x3 stale }
      - { series: 'microtome_node_up{job="microtome", instance="c2", node="n-1", name="a"}', values: _x4 0x3 }
      - { series: 'microtome_node_in_maintenance{job="microtome", instance="c2", node="n-1", name="a"}', values: _x4 0x3 }
    alert_rule_test:
      - alertname: MicrotomeNodeDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: microtome, node: n-1, name: a }
            exp_annotations:
              summary: Node a is down
              description: Start it, or remove it with 'microtome nodes rm n-1'.

  - name: a clock that is behind or ahead
    interval: 1m
    input_series:
      - { series: 'microtome_clock_offset_ms{job="microtome", instance="c1"}', values: -20000x15 }
      - { series: 'microtome_nodes_clock_offset_max_ms{job="microtome-b", instance="c2"}', values: 20000x15 }
      - { series: 'microtome_nodes_clock_offset_max_ms{job="microtome-c", instance="c3"}', values: 500x15 }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="MicrotomeClocksApart"}', value: 2 }

  # "fast" is full after 6 days and "slow" after 60. "new" fills as fast, but has run for only 3 hours.
  - name: disks
    interval: 5m
    input_series:
      - { series: 'microtome_disk_available_bytes{instance="fast"}', values: 17280-10x288 }
      - { series: 'microtome_disk_available_bytes{instance="slow"}', values: 17280-1x288 }
      - { series: 'microtome_disk_available_bytes{instance="new"}', values: _x252 17280-10x36 }
      - { series: 'microtome_disk_available_bytes{instance="tight"}', values: 2000x288 }
      - { series: 'microtome_disk_available_bytes{instance="full"}', values: 0x288 }
      - { series: 'microtome_disk_size_bytes{instance="slow"}', values: 20000x288 }
      - { series: 'microtome_disk_size_bytes{instance="tight"}', values: 20000x288 }
    promql_expr_test:
      - expr: *firing
        eval_time: 24h
        exp_samples:
          - { labels: '{alertname="MicrotomeDiskFullSoon", instance="fast"}', value: 1 }
          - { labels: '{alertname="MicrotomeDiskAlmostFull", instance="tight"}', value: 1 }
          - { labels: '{alertname="MicrotomeDiskFull", instance="full"}', value: 1 }

  - name: a repair that makes progress, then stops
    interval: 1m
    input_series:
      - { series: 'microtome_under_replicated_materials{job="microtome", instance="c1"}', values: 5x70 }
      - { series: 'microtome_materials_misplaced{job="microtome", instance="c1"}', values: 5x70 }
      - { series: 'microtome_single_replica_materials{job="microtome", instance="c1"}', values: 5x70 }
      - { series: 'microtome_repair_clones{job="microtome", instance="c1"}', values: 2x29 0x40 }
      - { series: 'microtome_damaged_replicas{job="microtome", instance="n1"}', values: 1x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 29m, exp_samples: [] }
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="MicrotomeUnderReplicated"}', value: 1 }
          - { labels: '{alertname="MicrotomeMisplaced"}', value: 1 }
          - { labels: '{alertname="MicrotomeSingleReplica"}', value: 1 }
          - { labels: '{alertname="MicrotomeDamageNotRepaired", instance="n1"}', value: 1 }

  # n1 has errors and slow tiles. n2 has only slow uploads, and a few errors.
  - name: errors, latencies and queues
    interval: 1m
    input_series:
      - { series: 'microtome_http_requests_total{instance="n1", route="/v1/runs", status="200"}', values: 0+90x70 }
      - { series: 'microtome_http_requests_total{instance="n1", route="/v1/runs", status="500"}', values: 0+10x70 }
      - { series: 'microtome_http_requests_total{instance="n2", route="/v1/runs", status="200"}', values: 0+900x70 }
      - { series: 'microtome_http_requests_total{instance="n2", route="/v1/runs", status="500"}', values: 0+1x70 }
      - { series: 'microtome_http_request_seconds_bucket{instance="n1", route="/tiles/x", le="1.0"}', values: 0+8x70 }
      - { series: 'microtome_http_request_seconds_bucket{instance="n1", route="/tiles/x", le="3.0"}', values: 0+10x70 }
      - { series: 'microtome_http_request_seconds_bucket{instance="n1", route="/tiles/x", le="+Inf"}', values: 0+10x70 }
      - { series: 'microtome_http_request_seconds_bucket{instance="n2", route="/v1/uploads", le="3.0"}', values: 0x70 }
      - { series: 'microtome_http_request_seconds_bucket{instance="n2", route="/v1/uploads", le="+Inf"}', values: 0+1x70 }
      - { series: 'microtome_raft_commit_seconds_bucket{instance="c1", le="3.0"}', values: 0+5x70 }
      - { series: 'microtome_raft_commit_seconds_bucket{instance="c1", le="+Inf"}', values: 0+10x70 }
      - { series: 'microtome_queue_length{instance="n1", queue="upload_checks"}', values: 3x70 }
      - { series: 'microtome_queue_length{instance="c1", queue="runs"}', values: 500x70 }
    promql_expr_test:
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="MicrotomeServerErrors", instance="n1"}', value: 1 }
          - { labels: '{alertname="MicrotomeSlowTiles", instance="n1"}', value: 1 }
          - { labels: '{alertname="MicrotomeSlowCommits"}', value: 1 }
          - { labels: '{alertname="MicrotomeQueueStuck"}', value: 1 }
