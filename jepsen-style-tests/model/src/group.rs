//! One Raft group, as far as its quorums matter: logs, terms, elections, commits, members.
//!
//! Left out: parts of a log in transit (a follower has all that its leader has, or what it had before), failed
//! elections, and the entry that adds a learner, which changes no quorum.

/// Replicas of one group that a model can have.
pub(super) const REPLICAS: usize = 6;
const ENTRIES_MAX: usize = 12;

/// A set of replicas, one bit each.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Set(u8);

impl Set {
    pub(super) const ALL: Self = Self((1 << REPLICAS) - 1);

    pub(super) fn of(replicas: &[usize]) -> Self {
        Self(replicas.iter().fold(0, |bits, replica| bits | 1 << replica))
    }
    pub(super) const fn has(self, replica: usize) -> bool {
        self.0 & (1 << replica) != 0
    }
    pub(super) const fn with(self, replica: usize) -> Self {
        Self(self.0 | 1 << replica)
    }
    pub(super) const fn without(self, replica: usize) -> Self {
        Self(self.0 & !(1 << replica))
    }
    pub(super) const fn both(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
    pub(super) const fn is_empty(self) -> bool {
        self.0 == 0
    }
    pub(super) const fn count(self) -> u32 {
        self.0.count_ones()
    }
    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..REPLICAS).filter(move |&replica| self.has(replica))
    }
    /// Returns every subset of this set.
    fn parts(self) -> impl Iterator<Item = Self> {
        (0..=Self::ALL.0).map(Self).filter(move |part| part.both(self) == *part)
    }
}

impl std::fmt::Debug for Set {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_set().entries(self.iter()).finish()
    }
}

/// Voters. During a change of members, a majority of the old ones is needed as well.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Members {
    pub old: Option<Set>,
    pub new: Set,
}

impl Members {
    pub(super) fn all(self) -> Set {
        Set(self.new.0 | self.old.unwrap_or_default().0)
    }

    fn is_quorum(self, of: Set) -> bool {
        let most = |set: Set| of.both(set).count() * 2 > set.count();
        most(self.new) && self.old.is_none_or(most)
    }
}

/// An entry that changes members, or any other.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
struct Entry {
    term: u8,
    members: Option<Members>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Log {
    /// Entries past `len` are all the same, so that equal logs compare as equal.
    entries: [Entry; ENTRIES_MAX],
    len: usize,
}

impl Log {
    fn push(&mut self, entry: Entry) {
        self.entries[self.len] = entry;
        self.len += 1;
    }

    fn entries(&self) -> &[Entry] {
        &self.entries[..self.len]
    }

    /// Returns true for an empty log: its replica needs a snapshot before it is of use.
    pub(super) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn begins_with(&self, other: &Self) -> bool {
        self.entries().starts_with(other.entries())
    }

    fn first(&self, len: usize) -> Self {
        let mut first = Self::default();
        self.entries()[..len].iter().for_each(|&entry| first.push(entry));
        first
    }

    /// Returns the place of the last entry that sets the voters, committed or not, and these voters.
    pub(super) fn members(&self) -> (usize, Members) {
        let mut said = self.entries().iter().enumerate().rev();
        said.find_map(|(place, entry)| Some((place, entry.members?))).unwrap_or_default()
    }

    /// Returns a value that is greater for a more up-to-date log.
    fn freshness(&self) -> (u8, usize) {
        (self.entries().last().map_or(0, |entry| entry.term), self.len)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Replica {
    pub(super) log: Log,
    /// The last term in which it voted or followed a leader.
    term: u8,
    leads: bool,
    /// The replica exists, and messages to its id reach it.
    pub(super) answers: bool,
}

/// See the module.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Group {
    pub(super) replicas: [Replica; REPLICAS],
    /// All that was ever committed.
    committed: Log,
    /// Two different entries were committed at one index.
    torn: bool,
}

impl Group {
    /// Returns a group whose voters have the same log, and follow the first of them.
    pub(super) fn of(voters: &[usize]) -> Self {
        let mut log = Log::default();
        log.push(Entry { term: 1, members: Some(Members { old: None, new: Set::of(voters) }) });
        let mut replicas = [Replica::default(); REPLICAS];
        for &voter in voters {
            let leads = Some(&voter) == voters.first();
            replicas[voter] = Replica { log, term: 1, leads, answers: true };
        }
        Self { replicas, committed: log, torn: false }
    }

    fn those(&self, which: impl Fn(&Replica) -> bool) -> Set {
        let found = (0..).zip(&self.replicas).filter(|(_, replica)| which(replica));
        found.fold(Set::default(), |set, (number, _)| set.with(number))
    }

    pub(super) fn leaders(&self) -> Set {
        self.those(|replica| replica.leads && replica.answers)
    }

    /// Returns the smallest sets of voters among `left` whose votes would elect `candidate`.
    fn elections(&self, candidate: usize, left: Set) -> impl Iterator<Item = Set> {
        let log = self.replicas[candidate].log;
        let (_, members) = log.members();
        let may = members.all().has(candidate) && left.has(candidate);
        let grants = self.those(|voter| voter.answers && voter.log.freshness() <= log.freshness());
        let parts = grants.both(members.all()).both(left).parts();
        parts.filter(move |&part| {
            let least = |one| one == candidate || !members.is_quorum(part.without(one));
            may && part.has(candidate) && members.is_quorum(part) && part.iter().all(least)
        })
    }

    /// Returns each replica that could be elected now, and the voters who would elect it.
    pub(super) fn possible_elections(&self) -> Vec<(usize, Set)> {
        let of = |candidate| self.elections(candidate, Set::ALL).map(move |by| (candidate, by));
        Set::ALL.iter().flat_map(of).collect()
    }

    /// Elects `candidate` by the votes of `by`. It writes an entry of its own term at once.
    pub(super) fn elect(&mut self, candidate: usize, by: Set) {
        let term = by.iter().map(|voter| self.replicas[voter].term).max().unwrap_or(0) + 1;
        for voter in by.iter() {
            let replica = &mut self.replicas[voter];
            (replica.term, replica.leads) = (term, voter == candidate);
        }
        self.write(candidate, None);
    }

    /// The leader writes an entry: a change of members, or any other.
    pub(super) fn write(&mut self, leader: usize, members: Option<Members>) {
        let term = self.replicas[leader].term;
        self.replicas[leader].log.push(Entry { term, members });
        self.commit(leader);
    }

    /// The follower gets its leader's log.
    pub(super) fn follow(&mut self, leader: usize, follower: usize) {
        let Replica { log, term, .. } = self.replicas[leader];
        let replica = &mut self.replicas[follower];
        (replica.log, replica.term, replica.leads) = (log, term, false);
        self.commit(leader);
    }

    /// Returns true if `follower` would accept what `leader` has, and has something else.
    pub(super) fn is_behind(&self, leader: usize, follower: usize) -> bool {
        let (ahead, behind) = (&self.replicas[leader], &self.replicas[follower]);
        let takes = leader != follower && behind.answers && behind.term <= ahead.term;
        takes && (behind.term, &behind.log) != (ahead.term, &ahead.log)
    }

    /// Returns the number of the leader's entries that are committed, as far as it can tell.
    fn committed_by(&self, leader: usize) -> usize {
        let Replica { log, term, .. } = self.replicas[leader];
        let (_, members) = log.members();
        let have = |len: usize| {
            let first = log.first(len);
            members.is_quorum(self.those(|it| it.answers && it.log.begins_with(&first)))
        };
        // Only a committed entry of its own term shows the leader that earlier ones are committed too.
        let own = |len: &usize| log.entries()[len - 1].term == term;
        (1..=log.len).rev().filter(own).find(|&len| have(len)).unwrap_or(0)
    }

    fn commit(&mut self, leader: usize) {
        let len = self.committed_by(leader);
        let log = self.replicas[leader].log;
        let first = log.first(len);
        if first.begins_with(&self.committed) {
            self.committed = first;
        } else if !self.committed.begins_with(&first) {
            self.torn = true;
        }
    }

    /// Returns the leader, once it has committed an entry of its own and the last change of members.
    pub(super) fn settled_leader(&self) -> Option<usize> {
        self.leader().filter(|&leader| self.is_settled(leader))
    }

    /// Returns true if the last change of members is committed, as far as the leader can tell.
    pub(super) fn is_settled(&self, leader: usize) -> bool {
        self.replicas[leader].log.members().0 < self.committed_by(leader)
    }

    /// Returns the leader that a majority follows, or would follow.
    pub(super) fn leader(&self) -> Option<usize> {
        self.leaders().iter().find(|&leader| {
            let Replica { log, term, .. } = self.replicas[leader];
            log.members().1.is_quorum(self.those(|it| it.answers && it.term <= term))
        })
    }

    /// The replica's disk is gone, and its id with it.
    pub(super) fn lose(&mut self, replica: usize) {
        self.replicas[replica] = Replica::default();
    }

    /// An empty one.
    pub(super) fn open(&mut self, replica: usize) {
        self.replicas[replica] = Replica { answers: true, ..Replica::default() };
    }

    pub(super) fn two_lead(&self) -> bool {
        let leaders = self.leaders();
        let term = |leader: usize| self.replicas[leader].term;
        leaders.iter().any(|a| leaders.iter().any(|b| a < b && term(a) == term(b)))
    }

    /// Returns true if a present or possible leader lacks a committed entry, or if two were committed in one place.
    pub(super) fn has_lost_something(&self) -> bool {
        let lacks = |one: usize| !self.replicas[one].log.begins_with(&self.committed);
        let mut possible = self.possible_elections().into_iter();
        self.torn || self.leader().is_some_and(lacks) || possible.any(|(one, _)| lacks(one))
    }

    pub(super) fn has_disjoint_quorums(&self) -> bool {
        let all = self.possible_elections();
        all.iter().any(|(_, a)| all.iter().any(|(_, b)| a.both(*b).is_empty()))
    }

    /// Returns true if those `left` can elect a replica that has everything committed, by a quorum in which nobody
    /// waits for a snapshot.
    pub(super) fn goes_on_with(&self, left: Set) -> bool {
        let left = left.both(self.those(|replica| !replica.log.is_empty()));
        left.iter().any(|candidate| {
            self.replicas[candidate].log.begins_with(&self.committed)
                && self.elections(candidate, left).next().is_some()
        })
    }
}
