package http

import (
	"cmp"
	"net/http"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxRejectedNames limits the bytes that the objects take in the audit record of a request that has written nothing.
const maxRejectedNames = 8 << 10

// audited is an object that a request's body names.
type audited = messages.AuditObject

// audit adds an object to the request's audit record. Handlers call it after decoding and before authorization, so that the record of a
// denied request also has the name.
func (r *request) audit(o audited) {
	if r.api.auditor != nil && cmp.Or(o.Verb, o.Name, o.ID, o.Node) != "" { // a verb without a key applies to all keys
		r.objects = append(r.objects, o)
	}
}

// auditCreated adds the ID that the servers have given to the request's object.
func (r *request) auditCreated(kind, id string) {
	if len(r.objects) == 1 && r.objects[0].Type == kind {
		r.objects[0].ID = id
	} else {
		r.audit(audited{Type: kind, ID: id})
	}
}

// auditCatalog names the objects of a catalog registration. Checks omit the node, which a long list would repeat many times.
func (r *request) auditCatalog(args *wire.RegisterRequest) {
	r.audit(audited{Type: "node", Name: args.Node, ID: args.ID, Datacenter: args.Datacenter})
	if s := args.Service; s != nil {
		r.audit(audited{Type: "service", Name: s.Service, ID: cmp.Or(s.ID, s.Service)})
	}
	for _, c := range append(wire.HealthChecks{args.Check}, args.Checks...) {
		if c != nil {
			r.audit(audited{Type: "check", ID: cmp.Or(c.CheckID, c.Name)})
		}
	}
}

// auditDeregistration names the object that the catalog removes: the service, or else the check, or else the node.
func (r *request) auditDeregistration(args *wire.DeregisterRequest) {
	switch {
	case args.ServiceID != "":
		r.audit(audited{Type: "service", ID: args.ServiceID, Node: args.Node, Datacenter: args.Datacenter})
	case args.CheckID != "":
		r.audit(audited{Type: "check", ID: args.CheckID, Node: args.Node, Datacenter: args.Datacenter})
	default:
		r.audit(audited{Type: "node", Name: args.Node, Datacenter: args.Datacenter})
	}
}

// auditParts names the checks and the sidecar of an authorized registration. Their IDs repeat the service's, so they can be much
// larger than the body.
func (r *request) auditParts(msg *messages.RegisterService) {
	for _, c := range msg.Checks {
		r.audit(audited{Type: "check", ID: c.Check.CheckID})
	}
	if side := msg.Sidecar; side != nil {
		r.audit(audited{Type: "service", Name: side.Service.Service, ID: side.Service.ID})
		r.auditParts(side)
	}
}

func (r *request) auditOperation(op *wire.TxnOp) {
	switch {
	case op.KV != nil:
		r.audit(audited{Type: "key", Verb: string(op.KV.Verb), Name: op.KV.DirEnt.Key})
	case op.Node != nil:
		r.audit(audited{Type: "node", Verb: string(op.Node.Verb), Name: op.Node.Node.Node, ID: op.Node.Node.ID})
	case op.Service != nil:
		s := &op.Service.Service
		r.audit(audited{Type: "service", Verb: string(op.Service.Verb), Name: s.Service, ID: cmp.Or(s.ID, s.Service), Node: op.Service.Node})
	default:
		c := &op.Check.Check
		r.audit(audited{Type: "check", Verb: string(op.Check.Verb), ID: cmp.Or(c.CheckID, c.Name), Node: c.Node})
	}
}

// auditACL names the object in the arguments or the reply of an ACL write. A token's accessor ID comes only from the reply, because a
// client may have sent the secret in its place.
func (r *request) auditACL(message any) {
	switch m := message.(type) {
	case *wire.ACLPolicySetRequest:
		r.audit(audited{Type: "policy", Name: m.Policy.Name})
	case *wire.ACLRoleSetRequest:
		r.audit(audited{Type: "role", Name: m.Role.Name})
	case *wire.ACLAuthMethodSetRequest:
		r.audit(audited{Type: "auth-method", Name: m.AuthMethod.Name})
	case *wire.ACLBindingRuleSetRequest:
		r.audit(audited{Type: "auth-method", Name: m.BindingRule.AuthMethod})
	case *wire.ACLLoginRequest:
		r.audit(audited{Type: "auth-method", Name: m.Auth.AuthMethod})
	case *wire.ACLOIDCCallbackRequest:
		r.audit(audited{Type: "auth-method", Name: m.Auth.AuthMethod})
	case *wire.ACLPolicy:
		r.auditCreated("policy", m.ID)
	case *wire.ACLRole:
		r.auditCreated("role", m.ID)
	case *wire.ACLBindingRule:
		r.auditCreated("binding-rule", m.ID)
	case *wire.ACLToken:
		r.auditCreated("token", m.AccessorID)
	}
}

// recordedObjects returns the objects for the record, their size, and the number of omitted ones. A successful write keeps all, and so
// does a token's write after a timeout or a disconnect, because it may have succeeded. Other requests must not fill the log.
func (r *request) recordedObjects() (objects []audited, size, omitted int) {
	const overhead = 48 // roughly, for the field names
	rejected := r.out.status >= http.StatusBadRequest && r.out.status < http.StatusInternalServerError
	limited := rejected || r.onlyReads || r.withoutToken && r.out.status != http.StatusOK
	for _, o := range r.objects {
		n := overhead + len(o.Verb) + len(o.Name) + len(o.ID) + len(o.Node) + len(o.Source) + len(o.Datacenter)
		if !limited || size+n <= maxRejectedNames {
			objects, size = append(objects, o), size+n
		}
	}
	return objects, size, len(r.objects) - len(objects)
}
