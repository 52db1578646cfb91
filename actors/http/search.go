package http

import (
	"net/http"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// uiSearch answers the search of the web interface. Consul has no such route.
var uiSearch = query[wire.SearchRequest, wire.SearchResult]{
	read: endpoint.Search,
	args: func(r *request, args *wire.SearchRequest) (err error) {
		args.Datacenter, args.Text, args.Limit = r.datacenter(), r.param("text"), 10
		if r.has("limit") {
			if args.Limit, err = strconv.Atoi(r.param("limit")); err != nil {
				return newError(http.StatusBadRequest, "Invalid limit: it is not a number")
			}
		}
		return nil
	},
	show: func(_ *request, reply *wire.SearchResult) (*answer, error) {
		return jsonAnswer(orEmpty(reply.Groups)), nil
	},
}.handle
