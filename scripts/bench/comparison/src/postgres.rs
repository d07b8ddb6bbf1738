//! Holds on PostgreSQL: all waiting requests are decided together, in one transaction.

use std::collections::HashSet;
use std::sync::Arc;

use anyhow::Context as _;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio_postgres::{Client, NoTls, Statement};

/// Transactions that run at the same time. Two keep the disk busy while the next holds gather.
const CONNECTIONS: usize = 2;
const BATCH_MAX: usize = 512;
const WAITING_MAX: usize = 16_384;

/// Two seats for one buyer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hold {
    pub(crate) seats: [i64; 2],
    pub(crate) buyer: i64,
    pub(crate) booking: i64,
}

#[derive(Debug)]
pub(crate) enum Job {
    /// Answered with true if the buyer got the seats.
    Hold(Hold, oneshot::Sender<bool>),
    Release(Hold, oneshot::Sender<bool>),
}

/// A connection with its prepared statement.
#[derive(Debug)]
pub(crate) struct Connection {
    client: Client,
    trade: Statement,
}

pub(crate) async fn connect(server: &str) -> anyhow::Result<Client> {
    let (client, connection) =
        tokio_postgres::connect(server, NoTls).await.context("connect to PostgreSQL")?;
    // Errors of the connection also show in its calls.
    tokio::spawn(connection);
    Ok(client)
}

impl Connection {
    pub(crate) async fn open(server: &str) -> anyhow::Result<Self> {
        let client = connect(server).await?;
        let trade = client.prepare("SELECT trade($1, $2, $3, $4, $5)").await?;
        Ok(Self { client, trade })
    }

    /// Gives back the seats of `freed`, then tries `holds`. Returns the indexes in `holds` of those that succeeded.
    pub(crate) async fn trade(&self, freed: &[Hold], holds: &[Hold]) -> anyhow::Result<Vec<usize>> {
        let column =
            |of: &[Hold], value: fn(&Hold) -> i64| of.iter().map(value).collect::<Vec<_>>();
        let seats = |of: &[Hold]| of.iter().flat_map(|hold| hold.seats).collect::<Vec<_>>();
        let row = self
            .client
            .query_one(
                &self.trade,
                &[
                    &column(freed, |hold| hold.booking),
                    &seats(freed),
                    &seats(holds),
                    &column(holds, |hold| hold.buyer),
                    &column(holds, |hold| hold.booking),
                ],
            )
            .await?;
        let won: Vec<i32> = row.try_get(0)?;
        won.into_iter().map(|number| Ok(usize::try_from(number)? - 1)).collect()
    }
}

/// Starts the transactions and returns the queue in front of them.
pub(crate) async fn batches(server: &str) -> anyhow::Result<mpsc::Sender<Job>> {
    let (sender, receiver) = mpsc::channel(WAITING_MAX);
    let receiver = Arc::new(Mutex::new(receiver));
    for _ in 0..CONNECTIONS {
        let connection = Connection::open(server).await?;
        let receiver = Arc::clone(&receiver);
        tokio::spawn(async move {
            if let Err(error) = serve(connection, receiver).await {
                eprintln!("transaction: {error:#}");
            }
        });
    }
    Ok(sender)
}

/// Decides all waiting requests, again and again. An error ends this, and with it the load.
async fn serve(
    connection: Connection,
    receiver: Arc<Mutex<mpsc::Receiver<Job>>>,
) -> anyhow::Result<()> {
    let mut jobs = Vec::with_capacity(BATCH_MAX);
    while receiver.lock().await.recv_many(&mut jobs, BATCH_MAX).await > 0 {
        let (mut freed, mut released) = (Vec::new(), Vec::new());
        let (mut holds, mut waiting) = (Vec::new(), Vec::new());
        let mut wanted = HashSet::new();
        for job in jobs.drain(..) {
            match job {
                Job::Release(hold, answer) => {
                    freed.push(hold);
                    released.push(answer);
                }
                // As in the database, a seat in a hold that is not decided yet counts as taken.
                Job::Hold(hold, answer) if hold.seats.iter().any(|seat| wanted.contains(seat)) => {
                    answer.send(false).ok();
                }
                Job::Hold(hold, answer) => {
                    wanted.extend(hold.seats);
                    holds.push(hold);
                    waiting.push(answer);
                }
            }
        }
        let won = connection.trade(&freed, &holds).await?;
        let mut got = vec![false; holds.len()];
        for place in won {
            got[place] = true;
        }
        for (answer, got) in waiting.into_iter().zip(got) {
            answer.send(got).ok();
        }
        for answer in released {
            answer.send(true).ok();
        }
    }
    Ok(())
}
