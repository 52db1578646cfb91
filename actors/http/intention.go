package http

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/connect/intentions:
// https://developer.hashicorp.com/consul/api-docs/connect/intentions. An intention says whether
// one service may connect to another. Intentions are stored in config entries, one for each
// destination.
var (
	intentionList = query[wire.IntentionListRequest, wire.IndexedIntentions]{
		read: endpoint.IntentionList, noConsistencyHeader: true,
		args: func(r *request, args *wire.IntentionListRequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
	}.list()

	intentionMatch = query[wire.IntentionQueryRequest, wire.IndexedIntentionMatches]{
		read: endpoint.IntentionMatch, agentCache: true,
		args: func(r *request, args *wire.IntentionQueryRequest) error {
			by, names := r.param("by"), r.query["name"]
			switch {
			case by == "":
				return errNotSet("by")
			case by != "source" && by != "destination":
				return errors.New("'by' parameter must be one of 'source' or 'destination'")
			case len(names) == 0:
				return errNotSet("name")
			}
			args.Datacenter, args.Match = r.datacenter(), &wire.IntentionMatch{Type: by}
			for _, given := range names {
				name, err := serviceName("name", given)
				if err != nil {
					return err
				}
				args.Match.Entries = append(args.Match.Entries, wire.IntentionMatchEntry{Name: name})
			}
			return nil
		},
		show: func(r *request, reply *wire.IndexedIntentionMatches) (*answer, error) {
			found := map[string][]*render.Intention{}
			for i, given := range r.query["name"] {
				if found[given] = nil; len(reply.Matches[i]) > 0 {
					found[given] = render.Intentions(reply.Matches[i])
				}
			}
			return jsonAnswer(found), nil
		},
	}.handle

	intentionGetExact = intentionQuery(func(r *request, args *wire.ConfigEntryQuery) {
		args.Destination, _ = wire.ParseServiceName(r.param("destination")) // an invalid name is reported below
	}, func(r *request, entries []wire.ConfigEntry) (any, error) {
		source, destination, err := r.sourceAndDestination()
		if err != nil {
			return nil, err
		}
		if err := r.mayThere(acl.IntentionRead(destination)); err != nil {
			return nil, err
		}
		all := wire.Intentions(entries)
		for _, s := range []wire.IntentionSource{source, {Name: source.String()}} { // peer:PEER/SERVICE may be stored as a local name
			for _, i := range all {
				if i.Source() == s && i.DestinationName == destination {
					return render.NewIntention(i), nil
				}
			}
		}
		return nil, newError(http.StatusNotFound, wire.ErrIntentionNotFound.Error())
	})

	intentionGet = intentionQuery(func(r *request, args *wire.ConfigEntryQuery) {
		args.IntentionID = r.pathSuffix
	}, func(r *request, entries []wire.ConfigEntry) (any, error) {
		if err := checkIntentionID(r.pathSuffix); err != nil {
			return nil, err
		}
		for _, i := range wire.Intentions(entries) {
			if i.ID == r.pathSuffix {
				return render.NewIntention(i), nil
			}
		}
		return nil, newError(http.StatusNotFound, wire.ErrIntentionNotFound.Error())
	})
)

// intentionQuery returns the handler of a read. show makes the answer from the config entries that
// hold the intentions. The answer has no headers of a read, as in Consul.
func intentionQuery(narrow func(*request, *wire.ConfigEntryQuery), show func(*request, []wire.ConfigEntry) (any, error)) handler {
	return query[wire.ConfigEntryQuery, wire.IndexedConfigEntries]{
		read: endpoint.ConfigEntryList, plainErrors: true,
		args: func(r *request, args *wire.ConfigEntryQuery) error {
			args.Kind, args.Datacenter, args.Filter = wire.IntentionKind, r.datacenter(), ""
			narrow(r, args)
			return nil
		},
		show: func(r *request, reply *wire.IndexedConfigEntries) (*answer, error) {
			shown, err := show(r, reply.Entries)
			if err != nil {
				return nil, err
			}
			return &answer{json: shown, withoutMeta: true}, nil
		},
	}.handle
}

// intentionCreate creates an intention with a new ID.
func intentionCreate(r *request) (*answer, error) {
	i, err := r.intention()
	if err != nil {
		return nil, err
	}
	if i.ID != "" {
		return nil, newError(http.StatusBadRequest, "ID must be empty when creating a new intention")
	}
	id, err := r.applyIntention(wire.IntentionCreate, i)
	r.auditCreated("intention", id)
	return jsonAnswer(idResponse{id}), err
}

// intentionUpdate replaces the intention with an ID.
func intentionUpdate(r *request) (*answer, error) {
	if err := checkIntentionID(r.pathSuffix); err != nil {
		return nil, err
	}
	i, err := r.intention()
	if err != nil {
		return nil, err
	}
	i.ID = r.pathSuffix
	id, err := r.applyIntention(wire.IntentionUpdate, i)
	return jsonAnswer(idResponse{id}), err
}

// intentionDelete deletes the intention with an ID.
func intentionDelete(r *request) (*answer, error) {
	if err := checkIntentionID(r.pathSuffix); err != nil {
		return nil, err
	}
	_, err := r.applyIntention(wire.IntentionDelete, &wire.Intention{ID: r.pathSuffix})
	return jsonAnswer(true), err
}

// intentionPutExact sets the intention of a source and a destination.
func intentionPutExact(r *request) (*answer, error) {
	source, destination, err := r.sourceAndDestination()
	if err != nil {
		return nil, err
	}
	i := new(wire.Intention)
	if err := r.decode(i); err != nil {
		return nil, err
	}
	if i.SourcePeer != "" && i.SourcePeer != source.Peer {
		return nil, newError(http.StatusBadRequest, fmt.Sprintf("SourcePeer is %q, but the parameter source is %q; want source=%s", i.SourcePeer, source, wire.IntentionSource{Peer: i.SourcePeer, Name: source.Name}))
	}
	i.ID, i.SourcePeer, i.SourceName, i.DestinationName = "", source.Peer, source.Name, destination
	i.SourceNS, i.SourcePartition, i.DestinationNS, i.DestinationPartition = "", "", "", ""
	_, err = r.applyIntention(wire.IntentionUpsert, i)
	return jsonAnswer(true), err
}

// intentionDeleteExact deletes the intention of a source and a destination, if there is
// one.
func intentionDeleteExact(r *request) (*answer, error) {
	source, destination, err := r.sourceAndDestination()
	if err != nil {
		return nil, err
	}
	if err := r.mayThere(acl.IntentionWrite(destination)); err != nil {
		return nil, err
	}
	_, err = r.applyIntention(wire.IntentionDelete, &wire.Intention{SourcePeer: source.Peer, SourceName: source.Name, DestinationName: destination})
	return jsonAnswer(true), err
}

// applyIntention changes an intention, and returns its ID if it has one.
func (r *request) applyIntention(op wire.IntentionOp, i *wire.Intention) (id string, err error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return "", err
	}
	switch args := (&wire.IntentionRequest{Datacenter: r.datacenter(), Op: op, Intention: i}); {
	case r.has("cas"):
		err = r.invokeCAS(operations.IntentionApplyCAS, args, &i.ModifyIndex, &id)
		return id, err
	case i.ID == "" && op != wire.IntentionCreate:
		return "", r.access().ApplyIntentionByName(r.Context(), operations.IntentionApplyByName, args)
	default:
		return r.access().ApplyIntention(r.Context(), args)
	}
}

// intention reads an intention from the body.
func (r *request) intention() (*wire.Intention, error) {
	i := new(wire.Intention)
	if err := r.decode(i); err != nil {
		return nil, err
	}
	r.audit(audited{Type: "intention", Name: i.DestinationName, Source: i.SourceName})
	if i.SourcePeer != "" { // it could have no ID
		return nil, newError(http.StatusBadRequest, wire.ErrIntentionPeer.Error())
	}
	if err := endpoint.CheckIntentionNames(i.SourceName, i.DestinationName); err != nil {
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	if err := cmp.Or(identity.CheckTenancy(i.SourceNS, i.SourcePartition), identity.CheckTenancy(i.DestinationNS, i.DestinationPartition)); err != nil {
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	return i, nil
}

// sourceAndDestination reads the parameters ?source and ?destination.
func (r *request) sourceAndDestination() (source wire.IntentionSource, destination string, err error) {
	for _, param := range []string{"source", "destination"} {
		if given := r.query[param]; len(given) != 1 || given[0] == "" {
			return source, "", errNotSet(param)
		}
	}
	if source, err = wire.ParseIntentionSource(r.param("source")); err != nil {
		return source, "", fmt.Errorf("source %q is invalid: %w", r.param("source"), err)
	}
	destination, err = serviceName("destination", r.param("destination"))
	return source, destination, err
}

// errNotSet refuses a request without a parameter. Its status is 500, as in Consul.
func errNotSet(param string) error { return fmt.Errorf("required query parameter '%s' not set", param) }

func serviceName(param, text string) (string, error) {
	name, err := wire.ParseServiceName(text)
	if err != nil {
		return "", fmt.Errorf("%s %q is invalid: %w", param, text, err)
	}
	return name, nil
}

func checkIntentionID(id string) error {
	if _, err := uuid.ParseUUID(id); err != nil {
		return newError(http.StatusBadRequest, "failed config entry lookup: index error: UUID must be 36 characters")
	}
	return nil
}
