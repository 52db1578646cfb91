package http

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/config: https://developer.hashicorp.com/consul/api-docs/config. Config
// entries configure a service mesh. This agent stores them for the programs that use them. It
// uses only the intentions and the services behind gateways itself.
var (
	configGet = query[wire.ConfigEntryQuery, wire.ConfigEntryResponse]{
		plainErrors: true, noConsistencyHeader: true, read: endpoint.ConfigEntryGet, args: configEntryArgs,
		show: func(r *request, reply *wire.ConfigEntryResponse) (*answer, error) {
			if reply.Entry == nil {
				kind, name, _ := strings.Cut(r.pathSuffix, "/")
				return &answer{status: http.StatusNotFound, text: fmt.Sprintf("Config entry not found for %q / %q", kind, name)}, nil
			}
			return listAnswer(reply, wire.HealthFilterNone), nil
		},
	}.list()

	configList = query[wire.ConfigEntryQuery, wire.IndexedConfigEntries]{
		plainErrors: true, noConsistencyHeader: true, read: endpoint.ConfigEntryList, args: configEntryArgs,
	}.list()

	configApply = command[wire.ConfigEntryRequest, bool]{
		write: endpoint.ConfigEntryApply,
		args: func(r *request, args *wire.ConfigEntryRequest) (err error) {
			if err := checkShape("Request decoding failed", r.body); err != nil {
				return err
			}
			switch args.Entry, err = configentry.DecodeJSON(r.body); {
			case errors.Is(err, configentry.ErrLeaderOnly):
				return err
			case err != nil:
				return newError(http.StatusBadRequest, "Request decoding failed: "+err.Error())
			}
			r.audit(audited{Type: args.Entry.GetKind(), Name: args.Entry.GetName()})
			r.warnOf(args.Entry.GetKind(), args.Entry.GetName(), ignored.Find(args.Entry.GetKind(), args.Entry))
			args.Op = wire.ConfigEntryUpsert
			return r.configWriteArgs(args, wire.ConfigEntryUpsertCAS)
		},
		show: func(_ *wire.ConfigEntryRequest, done *bool) *answer { return jsonAnswer(*done) },
	}.handle

	configDelete = command[wire.ConfigEntryRequest, wire.ConfigEntryDeleteResponse]{
		write: endpoint.ConfigEntryDelete,
		args: func(r *request, args *wire.ConfigEntryRequest) (err error) {
			kind, name, both := strings.Cut(r.pathSuffix, "/")
			if !both {
				return newError(http.StatusNotFound, "Must provide both a kind and name to delete")
			}
			if args.Entry, err = wire.NewConfigEntry(kind, name); err != nil {
				return newError(http.StatusBadRequest, err.Error())
			}
			args.Op = wire.ConfigEntryDelete
			return r.configWriteArgs(args, wire.ConfigEntryDeleteCAS)
		},
		show: func(args *wire.ConfigEntryRequest, reply *wire.ConfigEntryDeleteResponse) *answer {
			if args.Op == wire.ConfigEntryDeleteCAS {
				return jsonAnswer(reply.Deleted)
			}
			return jsonAnswer(struct{}{})
		},
	}.handle
)

// configRead answers GET with one entry, or with all entries of a kind.
func configRead(r *request) (*answer, error) {
	if strings.Contains(r.pathSuffix, "/") {
		return configGet(r)
	}
	return configList(r)
}

func configEntryArgs(r *request, args *wire.ConfigEntryQuery) error {
	args.Kind, args.Name, _ = strings.Cut(r.pathSuffix, "/")
	args.Datacenter = r.datacenter()
	return nil
}

// configWriteArgs reads the arguments that all writes of entries have. cas is the operation to use
// if the request has ?cas.
func (r *request) configWriteArgs(args *wire.ConfigEntryRequest, cas wire.ConfigEntryOp) error {
	args.Datacenter = r.datacenter()
	if r.param("cas") == "" {
		return nil
	}
	index, err := strconv.ParseUint(r.param("cas"), 10, 64)
	if err != nil {
		return err
	}
	args.Op = cas
	wire.SetConfigEntryIndex(args.Entry, wire.RaftIndex{ModifyIndex: index})
	return nil
}
