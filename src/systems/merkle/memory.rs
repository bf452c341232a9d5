//! An in-memory backend.

use std::convert::Infallible;

use super::block::{Disk, Ids, Write};
use super::driver::Backend;

/// A disk image that writes can be applied to.
pub trait Image<W>: Clone + Default {
    /// Applies one write.
    fn apply(&mut self, write: &W);
}

impl<I: Ids> Image<Write<I>> for Disk<I> {
    fn apply(&mut self, write: &Write<I>) {
        Self::apply(self, write);
    }
}

/// A backend that keeps its disk image in memory. The image survives a simulated crash of a replica, but not the end of
/// the process.
#[derive(Clone, Debug, Default)]
pub struct Memory<D> {
    image: D,
    /// The image handed over by a stopped replica. The next load takes it, so that restarts copy nothing.
    left: Option<D>,
}

impl<W, D: Image<W>> Backend<D, W> for Memory<D> {
    type Error = Infallible;

    fn load(&mut self) -> Result<D, Infallible> {
        Ok(self.left.take().unwrap_or_else(|| self.image.clone()))
    }

    fn write(&mut self, write: &W) -> Result<(), Infallible> {
        self.left = None;
        self.image.apply(write);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn wipe(&mut self) -> Result<(), Infallible> {
        *self = Self::default();
        Ok(())
    }

    fn stopped(&mut self, image: D) -> bool {
        self.left = Some(image);
        true
    }
}
