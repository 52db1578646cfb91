package ui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/wire"
)

// entryChange edits some fields of a config entry. It keeps all others, including those that this release does not know.
type entryChange struct {
	Kind, Name string
	Effect     string // what the change does, as a clause: "sets the protocol to http"

	index  uint64                     // for check-and-set; 0: the entry does not exist
	fields map[string]json.RawMessage // nil: the change deletes the entry
}

// editEntry reads a config entry for a change, and also decodes it into stored unless that is nil.
func (r *pageRequest) editEntry(kind, name string, stored wire.ConfigEntry) (*entryChange, error) {
	c := &entryChange{Kind: kind, Name: name, fields: map[string]json.RawMessage{}}
	var body []byte
	switch err := r.current(&body, "/v1/config/", kind+"/"+name); {
	case notFound(err):
		return c, cmp.Or(c.set("Kind", kind), c.set("Name", name))
	case err != nil:
		return nil, err
	}
	text, index, err := entryText(body)
	if err == nil && stored != nil {
		err = json.Unmarshal(body, stored)
	}
	if err != nil {
		return nil, err
	}
	c.index = index
	return c, json.Unmarshal([]byte(text), &c.fields)
}

func (c *entryChange) set(field string, value any) (err error) {
	c.fields[field], err = json.Marshal(value)
	return err
}

// Exists reports whether the change edits an entry instead of creating one.
func (c *entryChange) Exists() bool { return c.index != 0 }

// Deletes reports whether the change deletes the entry.
func (c *entryChange) Deletes() bool { return c.fields == nil }

// Text returns the entry as it will be written.
func (c *entryChange) Text() string {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetIndent("", "  ")
	_ = encoder.Encode(c.fields) // they are valid JSON
	return strings.TrimSpace(out.String())
}

// applyChanges writes config entries in order, each with check-and-set. If one fails, the problem lists those that were written.
func (r *pageRequest) applyChanges(changes []*entryChange, failed string) error {
	for i, c := range changes {
		saved, err := r.applyChange(c)
		if err == nil && !saved {
			err = &Problem{Status: http.StatusConflict, Title: "Edit conflict", Text: "Another client has just changed the " + c.Kind + " " + c.Name + ".", Remedy: "Submit the form again."}
		}
		if err != nil {
			return partlyApplied(refused(err, failed), changes[:i])
		}
	}
	return nil
}

func (r *pageRequest) applyChange(c *entryChange) (done bool, err error) {
	if c.Deletes() {
		return r.deleteEntry(c.Kind, c.Name, version(c.index))
	}
	return r.putEntry(c.Kind, c.Name, version(c.index), []byte(c.Text()))
}

// partlyApplied adds to a problem which changes were made before it occurred.
func partlyApplied(p *Problem, done []*entryChange) *Problem {
	if len(done) == 0 {
		return p
	}
	var clauses []string
	for _, c := range done {
		clauses = append(clauses, fmt.Sprintf("the %s %s, which %s", c.Kind, c.Name, c.Effect))
	}
	partial, saved := *p, " Already saved and still in effect: "+strings.Join(clauses, "; ")+"."
	partial.Text = strings.TrimSuffix(strings.TrimSpace(strings.ReplaceAll(p.Text, "Nothing was changed.", "")), ".") + "." + saved
	if p.Recovered != "" {
		partial.Recovered += saved
	}
	return &partial
}

// protocolNeed says that a service needs an HTTP protocol and lacks one. The template "protocol" offers to set it.
type protocolNeed struct{ Service, Protocol string }

// neededProtocol returns nil if the service has an HTTP protocol, or if its protocol is unknown. The API then decides.
func (r *pageRequest) neededProtocol(service string) *protocolNeed {
	var answer struct{ Chain struct{ Protocol string } }
	if service == "" || service == wire.WildcardName || r.read(&answer, "/v1/discovery-chain/", service) != nil || discoverychain.IsHTTP(answer.Chain.Protocol) {
		return nil
	}
	return &protocolNeed{service, answer.Chain.Protocol}
}

// protocolChanges returns the change that gives a service the HTTP protocol chosen in the form, or none if it has one.
func (r *pageRequest) protocolChanges(service string) ([]*entryChange, error) {
	need, protocol := r.neededProtocol(service), r.http.PostForm.Get("protocol")
	if need == nil {
		return nil, nil
	}
	if !discoverychain.IsHTTP(protocol) {
		return nil, &Problem{
			Status: http.StatusBadRequest, Title: service + " has the protocol " + need.Protocol,
			Text: "Proxies see requests only with http, http2 or grpc. Nothing was saved.", Remedy: "Choose the protocol that " + service + " speaks below.",
		}
	}
	c, err := r.editEntry(api.ServiceDefaults, service, nil)
	if err != nil {
		return nil, err
	}
	c.Effect = "changes the protocol from " + need.Protocol + " to " + protocol
	return []*entryChange{c}, c.set("Protocol", protocol)
}
