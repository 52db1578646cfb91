//go:build browser

package browser

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

// otherUser changes every object that a form can edit, and finds out whether those changes are still there.
type otherUser struct {
	t      *testing.T
	client *api.Client
	round  int
	marked []string // the objects of the last round
}

func (o *otherUser) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *otherUser) mark() string { return fmt.Sprintf("theirs-%d-", o.round) }

// object is something stored. change writes a mark into it.
type object struct {
	text   string
	change func(mark string) error
}

func objectOf[T any](value T, change func(mark string) error) object {
	text, _ := json.Marshal(value) // the API has sent it as JSON
	return object{string(text), change}
}

func written[T any](_ T, _ *api.WriteMeta, err error) error { return err }

func (o *otherUser) objects() map[string]object {
	o.t.Helper()
	all, acl := map[string]object{}, o.client.ACL()
	keys, _, err := o.client.KV().List("", nil)
	o.must(err)
	for _, k := range keys {
		all["key "+k.Key] = object{fmt.Sprint(string(k.Value), k.Flags), func(mark string) error {
			_, err := o.client.KV().Put(&api.KVPair{Key: k.Key, Value: []byte(mark)}, nil)
			return err
		}}
	}
	tokens, _, err := acl.TokenList(nil)
	o.must(err)
	for _, listed := range tokens {
		all["token "+listed.AccessorID] = objectOf(listed, func(mark string) error {
			return written(acl.TokenUpdate(&api.ACLToken{AccessorID: listed.AccessorID, Description: mark, Policies: listed.Policies, Roles: listed.Roles, Local: listed.Local}, nil))
		})
	}
	policies, _, err := acl.PolicyList(nil)
	o.must(err)
	for _, p := range policies {
		if !strings.HasPrefix(p.ID, "00000000-") {
			all["policy "+p.ID] = objectOf(p, func(mark string) error {
				return written(acl.PolicyUpdate(&api.ACLPolicy{ID: p.ID, Name: p.Name, Description: mark, Rules: "# " + mark}, nil))
			})
		}
	}
	roles, _, err := acl.RoleList(nil)
	o.must(err)
	for _, r := range roles {
		all["role "+r.ID] = objectOf(r, func(mark string) error {
			r.Description = mark
			return written(acl.RoleUpdate(r, nil))
		})
	}
	o.addLogins(all)
	o.addEntries(all)
	return all
}

func (o *otherUser) addLogins(all map[string]object) {
	o.t.Helper()
	acl := o.client.ACL()
	methods, _, err := acl.AuthMethodList(nil)
	o.must(err)
	for _, listed := range methods {
		m, _, err := acl.AuthMethodRead(listed.Name, nil)
		o.must(err)
		all["auth method "+m.Name] = objectOf(m, func(mark string) error {
			m.Description = mark
			return written(acl.AuthMethodUpdate(m, nil))
		})
	}
	rules, _, err := acl.BindingRuleList("", nil)
	o.must(err)
	for _, r := range rules {
		all["binding rule "+r.ID] = objectOf(r, func(mark string) error {
			r.Description = mark
			return written(acl.BindingRuleUpdate(r, nil))
		})
	}
}

// addEntries adds the config entries. An intention is an object of its own, because its form leaves the rest of its entry alone.
func (o *otherUser) addEntries(all map[string]object) {
	o.t.Helper()
	for _, kind := range []string{api.ServiceDefaults, api.ServiceResolver, api.ServiceSplitter, api.ServiceRouter, api.IngressGateway, api.ExportedServices} {
		entries, _, err := o.client.ConfigEntries().List(kind, nil)
		o.must(err)
		for _, e := range entries {
			all[kind+" "+e.GetName()] = objectOf(e, func(mark string) error {
				o.must(json.Unmarshal(fmt.Appendf(nil, `{"Meta": {"by": %q}}`, mark), e))
				return written(o.client.ConfigEntries().Set(e, nil))
			})
		}
	}
	intentions, _, err := o.client.Connect().Intentions(nil)
	o.must(err)
	for _, i := range intentions {
		all["intention "+i.SourceName+" "+i.DestinationName] = objectOf(i, func(mark string) error {
			i.Description = mark
			_, err := o.client.Connect().IntentionUpsert(i, nil)
			return err
		})
	}
}

// stored returns the text of each object.
func (o *otherUser) stored() map[string]string {
	o.t.Helper()
	texts := map[string]string{}
	for name, obj := range o.objects() {
		texts[name] = obj.text
	}
	return texts
}

func (o *otherUser) changeAll() {
	o.t.Helper()
	o.round++
	o.marked = nil
	for name, obj := range o.objects() {
		o.must(obj.change(o.mark()))
		o.marked = append(o.marked, name)
	}
}

// wantKept checks that no change of the last round was overwritten or deleted.
func (o *otherUser) wantKept(when string) {
	o.t.Helper()
	stored := o.stored()
	for _, name := range o.marked {
		if !strings.Contains(stored[name], o.mark()) {
			o.t.Errorf("%s: the other user's change of the %s is lost: %q", when, name, stored[name])
		}
	}
}
