//! The protobuf message `Msg`, and its sub-messages for the mailbox operations (spec 4.2).

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_base::proto;

use super::Error;
use super::wire::{self, Field, FieldExt as _, Fields, Reader};
use crate::Name;

/// The protobuf message `Msg`, as decoded. Absent strings are empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Msg {
    /// Field 1: the sender's name.
    pub replica: Name,
    /// Field 2: the sender's vector clock. Unknown names and zero entries are preserved.
    pub vclock: BTreeMap<Name, u32>,
    /// Field 3: the name of the sub-message to apply. May be any string.
    pub operation: Name,
    /// Field 4: the `CREATE` sub-message.
    pub create: Option<Create>,
    /// Field 5: the `DELETE` sub-message.
    pub delete: Option<Delete>,
    /// Field 6: the `APPEND` sub-message.
    pub append: Option<Append>,
    /// Field 7: the `EXPUNGE` sub-message.
    pub expunge: Option<Expunge>,
    /// Field 8: the `STORE` sub-message.
    pub store: Option<Store>,
}

/// `CREATE`: creates a mailbox.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Create {
    /// Field 1: the mailbox's owner.
    pub user: Name,
    /// Field 2: the mailbox's name.
    pub mailbox: Name,
    /// Field 3: the tag of the OR-set element that is added for the mailbox.
    pub add_tag: Name,
}

/// `DELETE`: deletes a mailbox.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Delete {
    /// Field 1: the mailbox's owner.
    pub user: Name,
    /// Field 2: the mailbox's name.
    pub mailbox: Name,
    /// Field 3: the tags of the OR-set elements to remove, in wire order, including repeated and empty ones.
    pub rmv_tags: Vec<Name>,
    /// Field 4: the names of the deleted mails. Informational only.
    pub rmv_mails: Vec<Name>,
}

/// `APPEND`: adds a mail to a mailbox.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Append {
    /// Field 1: the mailbox's owner.
    pub user: Name,
    /// Field 2: the mailbox's name.
    pub mailbox: Name,
    /// Field 3: the mail's name, which is the tag of the added OR-set element.
    pub add_tag: Name,
    /// Field 4: the mail's contents.
    pub add_content: Bytes,
}

/// `EXPUNGE`: removes a mail.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Expunge {
    /// Field 1: the mailbox's owner.
    pub user: Name,
    /// Field 2: the mailbox's name.
    pub mailbox: Name,
    /// Field 3: the mail's name, which is the tag of the removed OR-set element.
    pub rmv_tag: Name,
    /// Field 4: the tag of an OR-set element that is added to keep the mailbox visible.
    pub add_tag: Name,
}

/// `STORE`: replaces a mail.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Store {
    /// Field 1: the mailbox's owner.
    pub user: Name,
    /// Field 2: the mailbox's name.
    pub mailbox: Name,
    /// Field 3: the old mail's name, which is the tag of the removed OR-set element.
    pub rmv_tag: Name,
    /// Field 4: the new mail's name, which is the tag of the added OR-set element.
    pub add_tag: Name,
    /// Field 5: the new mail's contents.
    pub add_content: Bytes,
}

/// The sub-message that a [`Msg`] selects with its `operation` field.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Operation {
    /// Creates a mailbox.
    Create(Create),
    /// Deletes a mailbox.
    Delete(Delete),
    /// Adds a mail.
    Append(Append),
    /// Removes a mail.
    Expunge(Expunge),
    /// Replaces a mail.
    Store(Store),
}

impl Msg {
    /// Returns the sub-message that `operation` names, ignoring any others. Returns `None` if the name is unknown or
    /// the sub-message is absent, which makes the message opaque (spec 7.2).
    pub fn operation(&self) -> Option<Operation> {
        match self.operation.as_str() {
            "create" => self.create.clone().map(Operation::Create),
            "delete" => self.delete.clone().map(Operation::Delete),
            "append" => self.append.clone().map(Operation::Append),
            "expunge" => self.expunge.clone().map(Operation::Expunge),
            "store" => self.store.clone().map(Operation::Store),
            _ => None,
        }
    }

    /// Returns the canonical encoding: equal messages have equal bytes.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        put_given(1, &self.replica, &mut out);
        for (name, value) in &self.vclock {
            wire::put_entry(2, name, *value, &mut out);
        }
        put_given(3, &self.operation, &mut out);
        wire::put_message(4, self.create.as_ref(), &mut out);
        wire::put_message(5, self.delete.as_ref(), &mut out);
        wire::put_message(6, self.append.as_ref(), &mut out);
        wire::put_message(7, self.expunge.as_ref(), &mut out);
        wire::put_message(8, self.store.as_ref(), &mut out);
        out.into()
    }

    /// Decodes any encoding that spec 4.2 allows. Contents are slices of `raw`; names are copied.
    ///
    /// # Errors
    /// `invalid_protobuf`.
    pub fn decode(raw: &Bytes) -> Result<Self, Error> {
        let mut msg = Self::default();
        let mut reader = Reader::new(raw);
        while let Some(field) = reader.next()? {
            match field.number {
                1 => msg.replica = field.string()?,
                2 => {
                    let (name, value) = entry(&field)?;
                    msg.vclock.insert(name, value);
                }
                3 => msg.operation = field.string()?,
                4 => field.merge_into(&mut msg.create)?,
                5 => field.merge_into(&mut msg.delete)?,
                6 => field.merge_into(&mut msg.append)?,
                7 => field.merge_into(&mut msg.expunge)?,
                8 => field.merge_into(&mut msg.store)?,
                _ => {}
            }
        }
        Ok(msg)
    }
}

/// Implements [`Fields`] for a sub-message with numbered strings, optionally followed by contents.
macro_rules! fields {
    ($type:ty: $($number:literal $name:ident),+ $(; $last:literal $content:ident)?) => {
        impl Fields for $type {
            fn merge(&mut self, field: &Field<'_>) -> Result<(), Error> {
                match field.number {
                    $($number => self.$name = field.string()?,)+
                    $($last => self.$content = field.bytes()?,)?
                    _ => {}
                }
                Ok(())
            }

            fn each<'a>(&'a self, give: &mut dyn FnMut(u32, &'a [u8])) {
                given([$(($number, self.$name.as_bytes()),)+ $(($last, &self.$content[..]))?], give);
            }
        }
    };
}

fields!(Create: 1 user, 2 mailbox, 3 add_tag);
fields!(Append: 1 user, 2 mailbox, 3 add_tag; 4 add_content);
fields!(Expunge: 1 user, 2 mailbox, 3 rmv_tag, 4 add_tag);
fields!(Store: 1 user, 2 mailbox, 3 rmv_tag, 4 add_tag; 5 add_content);

impl Fields for Delete {
    fn merge(&mut self, field: &Field<'_>) -> Result<(), Error> {
        match field.number {
            1 => self.user = field.string()?,
            2 => self.mailbox = field.string()?,
            3 => self.rmv_tags.push(field.string()?),
            4 => self.rmv_mails.push(field.string()?),
            _ => {}
        }
        Ok(())
    }

    fn each<'a>(&'a self, give: &mut dyn FnMut(u32, &'a [u8])) {
        let fields = [&self.user, &self.mailbox];
        given((1..).zip(fields.map(|name| name.as_bytes())), give);
        self.rmv_tags.iter().for_each(|tag| give(3, tag.as_bytes()));
        for mail in &self.rmv_mails {
            give(4, mail.as_bytes());
        }
    }
}

/// Decodes a clock entry. A missing name is empty, and a missing value is 0.
fn entry(field: &Field<'_>) -> Result<(Name, u32), Error> {
    let (mut name, mut value) = (Name::default(), 0);
    let mut reader = field.reader()?;
    while let Some(field) = reader.next()? {
        match field.number {
            1 => name = field.string()?,
            2 => value = field.uint32()?,
            _ => {}
        }
    }
    Ok((name, value))
}

/// Writes a string field unless the string is empty.
fn put_given(number: u32, text: &str, out: &mut Vec<u8>) {
    if !text.is_empty() {
        proto::put_bytes(number, text.as_bytes(), out);
    }
}

/// Passes each nonempty field to `give`.
fn given<'a>(
    fields: impl IntoIterator<Item = (u32, &'a [u8])>,
    give: &mut dyn FnMut(u32, &'a [u8]),
) {
    for (number, bytes) in fields {
        if !bytes.is_empty() {
            give(number, bytes);
        }
    }
}
