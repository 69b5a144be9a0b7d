"""The producer's desk: a page that opens, closes and counts the polls of one show, for people without an account.

links.py decides who may do so. readings.py reads the cluster once for all browsers. orders.py and counts.py call the
code of `poll`. view.py and poll_view.py join all that into the state that page/ draws.
"""
