//! Minimum-cost maximum flow in a network whose edges each carry one unit, by successive shortest paths.

use std::collections::VecDeque;

pub(super) type Cost = i128;

pub(super) const SOURCE: usize = 0;
pub(super) const SINK: usize = 1;

struct Edge {
    to: usize,
    cost: Cost,
    is_free: bool,
}

/// A network without cycles. Edge `e ^ 1` is the reverse of edge `e`.
pub(super) struct Network {
    edges: Vec<Edge>,
    /// The edges that leave each vertex.
    out: Vec<Vec<usize>>,
}

impl Network {
    pub(super) fn new() -> Self {
        Self { edges: Vec::new(), out: vec![Vec::new(); 2] }
    }

    pub(super) fn vertex(&mut self) -> usize {
        self.out.push(Vec::new());
        self.out.len() - 1
    }

    pub(super) fn edge(&mut self, from: usize, to: usize, cost: Cost) -> usize {
        let edge = self.edges.len();
        self.out[from].push(edge);
        self.out[to].push(edge + 1);
        self.edges.push(Edge { to, cost, is_free: true });
        self.edges.push(Edge { to: from, cost: -cost, is_free: false });
        edge
    }

    pub(super) fn is_used(&self, edge: usize) -> bool {
        !self.edges[edge].is_free
    }

    /// Sends as much as possible from the source to the sink, at the least cost.
    pub(super) fn solve(&mut self) {
        loop {
            let distances = self.distances();
            if distances[SINK].is_none() {
                return;
            }
            let mut seen = vec![false; self.out.len()];
            while self.augment(SOURCE, &distances, &mut seen) {}
        }
    }

    /// Returns the cost of the cheapest path to each vertex (Bellman-Ford, since costs may be negative).
    fn distances(&self) -> Vec<Option<Cost>> {
        let mut distances = vec![None; self.out.len()];
        let mut is_queued = vec![false; self.out.len()];
        distances[SOURCE] = Some(0);
        let mut queue = VecDeque::from([SOURCE]);
        while let Some(from) = queue.pop_front() {
            is_queued[from] = false;
            let here: Cost = distances[from].unwrap_or_default();
            for edge in self.out[from].iter().map(|&edge| &self.edges[edge]) {
                if edge.is_free && distances[edge.to].is_none_or(|known| here + edge.cost < known) {
                    distances[edge.to] = Some(here + edge.cost);
                    if !std::mem::replace(&mut is_queued[edge.to], true) {
                        queue.push_back(edge.to);
                    }
                }
            }
        }
        distances
    }

    /// Sends one unit along a cheapest path. Dead ends stay marked in `seen`, so that later calls skip them.
    fn augment(&mut self, from: usize, distances: &[Option<Cost>], seen: &mut [bool]) -> bool {
        if from == SINK {
            return true;
        }
        seen[from] = true;
        for position in 0..self.out[from].len() {
            let edge = self.out[from][position];
            let Edge { to, cost, is_free } = self.edges[edge];
            let is_cheapest = distances[from].map(|here| here + cost) == distances[to];
            if is_free && !seen[to] && is_cheapest && self.augment(to, distances, seen) {
                self.edges[edge].is_free = false;
                self.edges[edge ^ 1].is_free = true;
                seen[from] = false;
                return true;
            }
        }
        false
    }
}
