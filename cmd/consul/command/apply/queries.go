package apply

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

const queryAPI = "/v1/query"

// querySection handles queries/. A query that is bound to a session belongs to its application, and is never exported or deleted.
type querySection struct{ sides[declaredQuery] }

// declaredQuery is a prepared query. Token is nil in a file that leaves the query's token as it is.
type declaredQuery struct {
	wire.PreparedQuery
	Token *string
}

type queryObject = object[declaredQuery]

func newQuery(q declaredQuery) *queryObject {
	shown := wire.PreparedQuery{Name: q.Name, Template: q.Template, Service: q.Service, DNS: q.DNS}
	if q.Token != nil {
		shown.Token = masked(*q.Token)
	}
	o := &queryObject{value: q, path: queriesDir + q.Name, content: document(shown), index: q.ModifyIndex}
	if q.Session != "" {
		o.kept = "it is bound to a session"
	}
	return o
}

func storedQuery(q *wire.PreparedQuery) *queryObject { return newQuery(declaredQuery{*q, &q.Token}) }

func (s *querySection) dir() string { return queriesDir }
func (s *querySection) records() []wire.MessageType {
	return []wire.MessageType{wire.PreparedQueryRequestType}
}

func (s *querySection) load(f *file, sc *scope) error {
	name, ok := nameIn(queriesDir, f.path, ".json")
	if !ok {
		return errors.New("unknown file; queries/ holds NAME.json")
	}
	q := declaredQuery{PreparedQuery: wire.PreparedQuery{Name: path.Base(name)}}
	if err := decode(f, &q); err != nil {
		return err
	}
	if q.Session != "" {
		return errors.New("a query in a file cannot have a Session; remove it")
	}
	return s.source.offer(newQuery(q), f, sc)
}

func (s *querySection) restore(f *file, view *state.View, sc *scope) (err error) {
	_, queries := view.PreparedQueries(nil)
	for _, q := range queries {
		if q.Session == "" {
			err = cmp.Or(err, s.source.offer(storedQuery(q), f, sc))
		}
	}
	return f.fail(err)
}

func (s *querySection) read(ctx context.Context, c *cluster, sc *scope) error {
	var queries wire.PreparedQueries
	meta, err := c.Raw().Query(queryAPI, &queries, c.query(ctx, ""))
	if err != nil {
		return err
	}
	for _, q := range queries {
		if _, named := q.ACLPrefix(); named {
			s.cluster.put(storedQuery(q))
		}
	}
	switch {
	case !meta.ResultsFilteredByACLs:
		return nil
	case sc.needsAll(queriesDir):
		return errHidden(queriesDir)
	default:
		return requireEach(ctx, c, s.missing(), func(q declaredQuery) acl.Right { return acl.QueryRead(q.Name) })
	}
}

func (s *querySection) plan(_ context.Context, p *plan) error {
	s.prepare(p, prepareQuery)
	changes := s.compareKind(p)
	slices.SortStableFunc(changes, deletionsLast)
	for _, c := range changes {
		p.steps = append(p.steps, step{
			writes: []write{c.write()},
			rehearse: func(ctx context.Context) error {
				return c.object().fail(p.cluster.require(ctx, acl.QueryWrite(c.object().value.Name)))
			},
			run: func(ctx context.Context) error { return c.object().fail(p.cluster.writeQuery(ctx, c)) },
		})
	}
	return nil
}

// prepareQuery validates a query, and gives it the stored token if its file has none.
func prepareQuery(next, was *queryObject) error {
	if next.value.Token == nil && was != nil {
		next.value.Token = was.value.Token
		next.content = newQuery(next.value).content
	}
	switch {
	case was != nil && was.content == next.content:
		return nil
	case was != nil && was.kept != "":
		return errors.New("the query with this name is bound to a session; choose another name")
	case was != nil && *was.value.Token == wire.RedactedToken:
		return errors.New(`the query has a token that ACLs hide, so it can only be compared or changed with acl = "write"`)
	}
	store, request := state.NewStore(), &wire.PreparedQueryRequest{Op: wire.PreparedQueryCreate, Query: next.value.request("")}
	if _, err := endpoint.PreparedQueryApply.Prepare(leaderEnv(store.View()), request, new(string)); err != nil {
		return err
	}
	return store.Update(1, time.Time{}, func(tx *state.Tx) error { return tx.PreparedQuerySet(request.Query) })
}

func (q declaredQuery) request(id string) *wire.PreparedQuery {
	return &wire.PreparedQuery{ID: id, Name: q.Name, Token: *cmp.Or(q.Token, new("")), Template: q.Template, Service: q.Service, DNS: q.DNS}
}

// writeQuery reads the query's index immediately before it writes, because the API has no check-and-set for queries.
func (c *cluster) writeQuery(ctx context.Context, change change[declaredQuery]) error {
	if change.was == nil { // the servers reject a name that is taken
		_, err := c.Raw().Write(queryAPI, change.next.value.request(""), nil, writeOptions(asPOST(ctx), ""))
		return err
	}
	id := change.was.value.ID
	var stored []wire.RaftIndex
	_, err := c.Raw().Query(queryAPI+"/"+id, &stored, c.query(ctx, ""))
	switch {
	case hasStatus(err, http.StatusNotFound), err == nil && (len(stored) != 1 || stored[0].ModifyIndex != change.was.index):
		return errConflict
	case err != nil:
	case change.next == nil:
		_, err = c.PreparedQuery().Delete(id, writeOptions(ctx, ""))
	default:
		_, err = c.Raw().Write(queryAPI+"/"+id, change.next.value.request(id), nil, writeOptions(ctx, ""))
	}
	return err
}

func (s *querySection) export(e *export, sc *scope) {
	for _, o := range s.cluster.sorted() {
		if o.kept != "" || !sc.selects(o.path) {
			continue
		}
		q := o.value
		if *q.Token != "" {
			e.notes = append(e.notes, "Omitted the token of "+o.path+".")
		}
		e.addJSON(queriesDir, q.Name, document(struct {
			Name *string // an empty one must not default to the file's name
			wire.PreparedQuery
		}{&q.Name, wire.PreparedQuery{Template: q.Template, Service: q.Service, DNS: q.DNS}}))
	}
}
