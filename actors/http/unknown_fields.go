package http

import (
	"net/http"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/wire"
)

// An ignored field can change what a request means: without ServiceID, /v1/catalog/deregister
// removes the whole node. So unknown fields are refused, as in Consul. Only sessions and registrations are
// accepted with them, because programs newer than this agent send more, unless a field is evidently a mistake; the log names the fields.

// refuseUnknownInTxn is refuseUnknown for a transaction. It accepts and logs the unknown fields of
// registrations, unless the transaction also deregisters something.
func (r *request) refuseUnknownInTxn(prefix string, ops wire.TxnOps, fields []*unknownfield.Field) error {
	deregisters := slices.ContainsFunc(ops, deregistersSomething)
	var accepted, refused []*unknownfield.Field
	for _, f := range fields {
		if f.OfRegistration && !f.Mistaken() && !deregisters {
			accepted = append(accepted, f)
		} else {
			refused = append(refused, f)
		}
	}
	r.warnOfUnknown("transaction", accepted)
	return refuseUnknown(prefix, refused)
}

func deregistersSomething(op *wire.TxnOp) bool {
	var verb wire.CatalogOp
	switch {
	case op.Node != nil:
		verb = op.Node.Verb
	case op.Service != nil:
		verb = op.Service.Verb
	case op.Check != nil:
		verb = op.Check.Verb
	}
	return verb == wire.CatalogDelete || verb == wire.CatalogDeleteCAS
}

// refuseUnknown returns an error for the first unknown field. prefix begins its text.
func refuseUnknown(prefix string, fields []*unknownfield.Field) error {
	if len(fields) == 0 {
		return nil
	}
	return newError(http.StatusBadRequest, prefix+": "+fields[0].Error())
}

// rejectMistakes is refuseUnknown for only the fields that are evidently mistakes, or name a foreign namespace or partition.
func rejectMistakes(prefix string, fields []*unknownfield.Field) error {
	return refuseUnknown(prefix, slices.DeleteFunc(slices.Clone(fields), func(f *unknownfield.Field) bool { return !f.Mistaken() }))
}
