"""A folder for each provider of hosts, behind the interface in base.py. topology/providers.py names them."""
