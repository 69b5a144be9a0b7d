release = "2.7.1"
network = "backstage"
backup_enabled = True
