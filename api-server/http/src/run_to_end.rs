//! Keeps a request's work going after its caller has stopped waiting.
//!
//! Dropping a future stops it at its current `await`. hyper does that when the client hangs up, and so does a timeout. A
//! change of several commands would then stay half done.

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::runtime::Handle;

/// A future that moves to a task of its own if it is dropped unfinished. Until then its caller polls it, so the usual
/// request pays for no task.
pub(crate) struct RunToEnd<F: Future<Output: Send + 'static> + Send + Unpin + 'static> {
    /// `None` once the work has ended or panicked.
    work: Option<F>,
    must_end: bool,
}

impl<F: Future<Output: Send + 'static> + Send + Unpin + 'static> RunToEnd<F> {
    /// Unless `must_end` is true, the work is dropped as usual.
    pub(crate) const fn when(must_end: bool, work: F) -> Self {
        Self { work: Some(work), must_end }
    }
}

impl<F: Future<Output: Send + 'static> + Send + Unpin + 'static> Future for RunToEnd<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        // The work is taken out for the poll, because one that panics must not be polled again.
        let mut work = self.work.take().expect("a finished future is not polled");

        let polled = Pin::new(&mut work).poll(context);
        if polled.is_pending() {
            self.work = Some(work);
        }
        polled
    }
}

impl<F: Future<Output: Send + 'static> + Send + Unpin + 'static> Drop for RunToEnd<F> {
    fn drop(&mut self) {
        if self.must_end
            && let Some(work) = self.work.take()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(work);
        }
    }
}
