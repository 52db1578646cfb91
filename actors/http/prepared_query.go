package http

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/query: https://developer.hashicorp.com/consul/api-docs/query.
var (
	queryList = query[wire.DCSpecificRequest, wire.IndexedPreparedQueries]{
		read: endpoint.PreparedQueryList, tenancy: ignoreTenancy, args: datacenterArgs,
	}.list()

	queryGet = query[wire.PreparedQuerySpecificRequest, wire.IndexedPreparedQueries]{
		read: endpoint.PreparedQueryGet, tenancy: ignoreTenancy,
		args: func(r *request, args *wire.PreparedQuerySpecificRequest) error {
			args.Datacenter, args.QueryID = r.datacenter(), r.pathSuffix
			return nil
		},
	}.list()

	queryExecute = operation[wire.PreparedQueryExecuteRequest, wire.PreparedQueryExecuteResponse]{
		do: dispatch.PreparedQueryExecute, args: executeArgs, show: showExecuted, metaOfErrors: true,
	}.handle

	queryExplain = operation[wire.PreparedQueryExecuteRequest, wire.PreparedQueryExplainResponse]{
		do: dispatch.PreparedQueryExplain, args: executeArgs, metaOfErrors: true,
		show: func(_ *request, reply *wire.PreparedQueryExplainResponse) (*answer, error) {
			return &answer{json: reply, meta: &reply.QueryMeta, consistency: reply.ConsistencyLevel}, nil
		},
	}.handle

	queryCreate = command[wire.PreparedQueryRequest, string]{
		write: endpoint.PreparedQueryApply, args: createQueryArgs, created: func(id *string) (string, string) { return "query", *id },
		show: func(_ *wire.PreparedQueryRequest, id *string) *answer { return jsonAnswer(idResponse{*id}) },
	}.handle

	queryUpdate = command[wire.PreparedQueryRequest, string]{
		write: endpoint.PreparedQueryApply, args: updateQueryArgs,
		show: func(*wire.PreparedQueryRequest, *string) *answer { return emptyAnswer },
	}.handle

	queryDelete = command[wire.PreparedQueryRequest, string]{
		write: endpoint.PreparedQueryApply,
		args: func(r *request, args *wire.PreparedQueryRequest) error {
			args.Datacenter, args.Op = r.datacenter(), wire.PreparedQueryDelete
			args.Query = &wire.PreparedQuery{ID: r.pathSuffix}
			return nil
		},
		show: func(*wire.PreparedQueryRequest, *string) *answer { return emptyAnswer },
	}.handle
)

// The suffixes that may follow the ID or name of a query in a path.
const (
	executeSuffix = "/execute"
	explainSuffix = "/explain"
)

// queryRead answers GET for one query: it reads, executes or explains it. The name of a query may
// have slashes, so only the end of the path decides.
func queryRead(r *request) (*answer, error) {
	handle := queryGet
	if name, ok := strings.CutSuffix(r.pathSuffix, executeSuffix); ok {
		r.pathSuffix, handle = name, queryExecute
	} else if name, ok := strings.CutSuffix(r.pathSuffix, explainSuffix); ok {
		r.pathSuffix, handle = name, queryExplain
	}
	ans, err := handle(r)
	if errors.Is(err, endpoint.ErrQueryNotFound) {
		return &answer{status: http.StatusNotFound, text: endpoint.ErrQueryNotFound.Error(), meta: &wire.QueryMeta{}}, nil
	}
	return ans, err
}

// queryWrite wraps the handler of a write. It answers with status 405 for the paths that can only
// be read.
func queryWrite(write handler) handler {
	return func(r *request) (*answer, error) {
		if strings.HasSuffix(r.pathSuffix, executeSuffix) || strings.HasSuffix(r.pathSuffix, explainSuffix) {
			return nil, &httpError{status: http.StatusMethodNotAllowed, text: fmt.Sprintf("method %s not allowed", r.Method), allow: "OPTIONS,GET"}
		}
		return write(r)
	}
}

func createQueryArgs(r *request, args *wire.PreparedQueryRequest) error {
	args.Datacenter, args.Op, args.Query = r.datacenter(), wire.PreparedQueryCreate, new(wire.PreparedQuery)
	err := r.decode(args.Query)
	r.audit(audited{Type: "query", Name: args.Query.Name})
	return err
}

func updateQueryArgs(r *request, args *wire.PreparedQueryRequest) error {
	args.Datacenter, args.Op, args.Query = r.datacenter(), wire.PreparedQueryUpdate, new(wire.PreparedQuery)
	if len(r.body) > 0 {
		if err := r.decode(args.Query); err != nil {
			return err
		}
	}
	args.Query.ID = r.pathSuffix
	return nil
}

func executeArgs(r *request, args *wire.PreparedQueryExecuteRequest) error {
	own := &r.api.cfg.Facts
	args.Datacenter, args.QueryIDOrName, args.Source = r.datacenter(), r.pathSuffix, r.source()
	args.Agent = wire.QuerySource{Datacenter: own.Datacenter, Node: own.NodeName}
	if text := r.param("limit"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("Bad limit: %w", err)
		}
		args.Limit = limit
	}
	args.Connect = r.flag("connect")
	return nil
}

func showExecuted(r *request, reply *wire.PreparedQueryExecuteResponse) (*answer, error) {
	if cfg := &r.api.cfg; cfg.TranslateWANAddrs && reply.Datacenter != "" && reply.Datacenter != cfg.Facts.Datacenter {
		translate(reply) // the query may have failed over to another datacenter
	}
	reply.Nodes = orEmpty(reply.Nodes) // their tags may be null, as in Consul
	ans := &answer{json: reply, meta: &reply.QueryMeta, consistency: reply.ConsistencyLevel, datacenter: reply.Datacenter}
	if r.flag("cached") {
		ans.header = cacheHeaders(reply.Copied, reply.LastContact)
	}
	return ans, nil
}
