"""The producer's desk: a page that opens, closes and counts the polls of one show, for people without an account.

links.py decides who may do so. readings.py reads the cluster once for all browsers, and orders.py calls the code of
`poll`. view.py joins both into the state that page/ draws.
"""
