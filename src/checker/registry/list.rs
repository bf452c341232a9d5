//! A listing of the registry, in the JSON format `concord.list/1`.

use std::collections::BTreeMap;

use concord_search::invalid::refuse;
use concord_search::model::{Bounds, FairKinds, Kind};
use serde::Serialize;

use super::names::Models;
use super::{Budget, Claimed, NotExpressible, Property, Subject, System, Variant};

/// Systems with their models, properties and variants.
#[derive(Clone, Debug, Serialize)]
pub struct Listing {
    /// The format identifier, `concord.list/1`.
    pub schema: &'static str,
    pub systems: Vec<ListedSystem>,
}

/// A system in a [`Listing`].
#[derive(Clone, Debug, Serialize)]
pub struct ListedSystem {
    pub name: &'static str,
    pub models: Vec<ListedModel>,
    /// The specification's defects that no variant reproduces.
    pub not_expressible: &'static [NotExpressible],
}

/// A model in a [`Listing`].
#[derive(Clone, Debug, Serialize)]
pub struct ListedModel {
    /// The model's name, `system/model`.
    pub name: &'static str,
    /// The sentence that qualifies every verdict on the model, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caveat: Option<&'static str>,
    /// The model's bounds for each budget.
    pub bounds: BTreeMap<&'static str, Bounds>,
    pub properties: Vec<ListedProperty>,
    pub faults: Vec<Variant>,
}

/// A property in a [`Listing`].
#[derive(Clone, Debug, Serialize)]
pub struct ListedProperty {
    /// The property's name.
    pub name: &'static str,
    /// The property's id in the specification, if any.
    pub id: Option<&'static str>,
    pub kind: Kind,
    /// The fairness assumptions of a liveness property.
    pub fairness: Option<FairKinds>,
    /// A one-sentence description of the property.
    pub statement: &'static str,
    /// The variants that must violate the property.
    pub killed_by: Vec<&'static str>,
    /// The `sometimes` property that shows that this property does not hold vacuously.
    pub witness: Option<&'static str>,
}

impl Listing {
    /// Returns the listing of `systems`, whose models `models` builds.
    pub fn of(systems: &[System], models: Models<'_>) -> Self {
        let systems = systems.iter().map(|system| ListedSystem {
            name: system.name,
            models: models(system).iter().map(|model| list(&**model)).collect(),
            not_expressible: system.not_expressible,
        });
        Listing {
            schema: "concord.list/1",
            systems: systems.collect(),
        }
    }
}

fn list(subject: &dyn Subject) -> ListedModel {
    let bounds = [("quick", Budget::Quick), ("full", Budget::Full)];
    let claims = all_claims(subject);
    let properties = subject.properties().iter();
    ListedModel {
        name: subject.name(),
        caveat: subject.caveat(),
        bounds: bounds
            .map(|(name, budget)| (name, subject.bounds(budget)))
            .into(),
        properties: properties
            .map(|property| list_property(subject, &claims, property))
            .collect(),
        faults: subject.faults().to_vec(),
    }
}

/// Returns the properties of the correct model, then those that only variants have.
fn all_claims(subject: &dyn Subject) -> Vec<Claimed> {
    let mut claims = subject.claims(None, Budget::Quick);
    for fault in subject.faults() {
        for claim in subject.claims(Some(fault.name), Budget::Quick) {
            if claims.iter().all(|known| known.name != claim.name) {
                claims.push(claim);
            }
        }
    }
    claims
}

fn list_property(subject: &dyn Subject, claims: &[Claimed], property: &Property) -> ListedProperty {
    let claim = claims.iter().find(|claim| claim.name == property.name);
    let claim = claim.unwrap_or_else(|| {
        refuse(format_args!(
            "{} documents {}, which is not one of its properties",
            subject.name(),
            property.name
        ))
    });
    let faults = subject.faults().iter();
    ListedProperty {
        name: property.name,
        id: property.id,
        kind: claim.kind,
        fairness: claim.fairness.clone(),
        statement: property.statement,
        killed_by: faults
            .filter(|fault| fault.violates.contains(&property.name))
            .map(|fault| fault.name)
            .collect(),
        witness: property.witness,
    }
}
