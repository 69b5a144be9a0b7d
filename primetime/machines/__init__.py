"""Creates, starts, scales and removes hosts: local ones in local/, those on EC2 in ec2/."""
