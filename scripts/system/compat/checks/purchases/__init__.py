"""Continues the purchases of a release with the operations on a purchase, before and after finalising.

    recorded.py     finds the story's purchases in a record, with their codes, cards and links
    purchase.py     what a buyer holds and is owed
    observing.py    compares that with the door, the links, the money and the emails
    operations.py   the requests, and what each means for the buyer
    steps.py        which operations each purchase goes through

Invariants:

- An expected value comes from the story, the record or the manual. Answers give only ids, codes, cards and links.
- A code, card or link that the record has is the one that is used, until an operation replaces it.
- A step ends at its first finding, since its later operations build on the earlier ones.
"""
