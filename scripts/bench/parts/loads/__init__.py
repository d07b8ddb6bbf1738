"""The parts of `scripts/bench/loads`.

room.py      sends a crowd through a waiting room
search.py    imports events, and lets wrk search them with search.lua
catalogue.py makes up those events and searches
hour.py      sells at a fixed rate, and decides whether the servers level off
provider.py  takes the payments of those sales
servers.py   starts the servers and the load generators, and reads what the servers use
report.py    collects the figures of a part, and prints them
"""
