# Two servers are stopped for good. They must lose their votes, or the next restart is an outage.
cluster: servers 5, recipe bootstrap-all
stop s4 s5, wait 30s
stop s3
