package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// EntryPermission returns the permission for an access to the config entry with this name, which the resource guards.
func EntryPermission(resource configentry.Resource, access acl.Access, name string) acl.Right {
	if resource != configentry.Service && resource != configentry.Intention {
		name = ""
	}
	return acl.Right{Resource: acl.Resource(resource), Access: access, Name: name}
}

func canReadEntry(a acl.Rights, e wire.ConfigEntry) bool {
	k, err := configentry.Lookup(e.GetKind())
	return err == nil && (k.ProxiesRead && a.Allows(acl.ServiceWriteAny) || a.Allows(EntryPermission(k.Read, acl.Read, e.GetName())))
}

// authorizeEntryRead returns an error unless the caller may read the entry.
func authorizeEntryRead(env *Env, e wire.ConfigEntry) error {
	k, err := configentry.Lookup(e.GetKind())
	if err != nil || canReadEntry(env.rights(), e) {
		return err // Env.resolved rejects a token that does not exist
	}
	return env.may(EntryPermission(k.Read, acl.Read, e.GetName()))
}

// authorizeEntryWrite returns an error unless the caller may write the entry, and read the services that it sends traffic to.
func authorizeEntryWrite(env *Env, e wire.ConfigEntry) error {
	k, err := configentry.Lookup(e.GetKind())
	if err != nil {
		return err
	}
	needed := []acl.Right{EntryPermission(k.Write, acl.Write, e.GetName())}
	for _, name := range configentry.Targets(e) {
		needed = append(needed, acl.ServiceRead(name))
	}
	return env.may(needed...)
}
