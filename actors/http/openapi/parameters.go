package openapi

import (
	"slices"
	"strings"
)

func text(description string, values ...string) parameter {
	return parameter{Description: description, Schema: StringOf(values...)}
}

func texts(description string) parameter {
	return parameter{Description: description, Schema: &Schema{Type: "array", Items: &Schema{Type: "string"}}}
}

func number(description string) parameter {
	return parameter{Description: description, Schema: &Schema{Type: "integer", Format: "uint64"}}
}

func boolean(description string) parameter {
	return parameter{Description: description, Schema: &Schema{Type: "boolean"}}
}

// flag is a boolean query parameter that is true if it has no value.
func flag(description string) parameter { return boolean(description).orEmpty() }

// marker is a query parameter whose presence counts, whatever its value.
func marker(description string) parameter {
	return flag(description + " Any value enables it, including `false`.")
}

func (p parameter) orEmpty() parameter {
	p.AllowEmpty = true
	return p
}

func (p parameter) required() parameter {
	p.Required = true
	return p
}

func (p parameter) deprecated() parameter {
	p.Deprecated = true
	return p
}

func pathParameters() map[string]parameter {
	return map[string]parameter{
		"accessor_id": text("The token's accessor ID."),
		"address":     text("The address of an agent, with an optional port."),
		"check_id":    text("The check ID."),
		"datacenter":  text("The datacenter name."),
		"gateway":     text("The gateway's service name."),
		"id":          text("The object's ID."),
		"key":         text("The key or key prefix. Slashes may be sent as they are or as `%2F`, but a leading one is ignored unless it is escaped. An empty prefix selects all keys."),
		"kind":        text("The config entry kind, such as `service-defaults`."),
		"name":        text("The object's name."),
		"node":        text("The node name."),
		"path":        text("The path on the metrics server. It may contain slashes. The query string is forwarded unchanged."),
		"query":       text("The prepared query's ID. To execute or explain a query, its name also works."),
		"service":     text("The service name."),
		"service_id":  text("The ID of a service instance."),
		"state":       text("The check status: `passing`, `warning`, `critical` or `any`."),
		"token_type":  text("The token's purpose: `default`, `agent`, `agent_recovery`, `replication`, `config_file_service_registration` or `dns`."),
	}
}

// queryParameters returns the query parameters by key. The key is the name, with a prefix and a dot if the name has several meanings.
func queryParameters() map[string]parameter { //nolint:funlen // a table
	return map[string]parameter{
		"dc":         text("The datacenter. The default is the agent's."),
		"index":      number("Blocks until the result has changed since this `X-Consul-Index`, or until `wait` expires."),
		"wait":       text("The longest time to block, such as `30s`. The maximum is 10 minutes by default."),
		"stale":      flag("Lets any server respond, even without a leader."),
		"max_stale":  text("Like `stale`, but only if the server has heard from the leader within this duration."),
		"consistent": flag("Makes the leader confirm its leadership before it responds."),
		"leader":     flag("Reads from the leader even if `discovery_max_stale` is set."),
		"cached":     flag("Allows a cached result."),
		"filter":     text("A filter expression, such as `Meta.env == prod`."),
		"pretty":     flag("Indents the JSON."),

		"near":                 text("Sorts by round-trip time from this node. `_agent` is the agent's node."),
		"node-meta":            texts("Selects nodes with this metadata, as `key:value`."),
		"tag":                  texts("Selects instances with all of these tags."),
		"peer":                 text("The name of a cluster peer."),
		"passing":              flag("Selects instances whose checks all pass."),
		"not-critical":         flag("Selects instances without a critical check, as DNS does."),
		"health":               flag("Adds `Listed` and the `Failing` instances to each service, and omits imported services."),
		"brief":                flag("Omits each service's datacenter, counts of checks and mesh details."),
		"timing":               flag("Adds `DetectionTime`: how many nanoseconds a check can keep passing after its target has failed, and `PassedAgo`: the age of its latest result in nanoseconds, if that passed."),
		"merge-central-config": flag("Merges `proxy-defaults` and `service-defaults` into each proxy's configuration."),
		"segment":              text("Selects one network segment."),
		"limit":                number("The maximum number of results."),
		"cas":                  number("Applies the change only if the object's `ModifyIndex` has this value. On a write, 0 means that it must not exist."),

		"wan":                     flag("Uses the WAN gossip pool."),
		"prune":                   flag("Removes the member from the member list immediately."),
		"force":                   flag("Leaves even if the cluster would lose its quorum."),
		"loglevel":                text("The lowest log level to stream. The default is `info`."),
		"reportstop":              flag("Ends the stream with a line of plain text if the agent stops gracefully."),
		"tree":                    flag("Adds the supervisor, child actors, and the fields `Parent`, `Busy` and `Message`."),
		"actor":                   texts("Selects the messages from or to these actors."),
		"trace.all":               flag("Adds periodic messages, and those from an actor's own timers and goroutines."),
		"showactor":               flag("Adds the field `actor` to each line of text."),
		"logjson":                 flag("Streams each line as JSON."),
		"dns.name":                text("The DNS name, such as web.service.consul."),
		"dns.type":                text("The record type. The default is A."),
		"metrics.format":          text("Returns the Prometheus text format.", "prometheus"),
		"health.format":           text("Returns only the status, as plain text.", "text"),
		"hash":                    text("Blocks until the service's `ContentHash` differs from this value."),
		"replace-embedded-checks": flag("Removes the checks of the service's earlier registrations that the request does not list. Separately registered checks stay."),
		"replace-existing-checks": flag("Removes the service's checks that the request does not list."),
		"enable":                  flag("Turns maintenance mode on or off.").required(),
		"reason":                  text("The reason for the maintenance."),
		"duration":                text("Ends the maintenance after this duration, such as `30m`."),
		"until":                   text("Ends the maintenance at this time, in RFC 3339 format. It replaces `duration`."),
		"maintenance.service":     text("The ID of an instance on the node. The default is the whole node."),
		"history.service":         text("Selects one service."),
		"stream.service":          texts("Selects services by name. Each value may be a comma-separated list. The default is all services."),
		"stream.index":            text("Resumes after the event with this ID. A `Last-Event-ID` header takes precedence."),
		"once":                    flag("Ends the stream after the first `sync` event."),
		"note":                    text("The check's output."),

		"recurse":     flag("Treats the key as a prefix."),
		"keys":        flag("Returns only the names of the keys with this prefix."),
		"raw":         flag("Returns the value itself instead of JSON."),
		"separator":   text("With `keys`, lists names only up to this separator."),
		"seperator":   text("The old spelling of `separator`.").deprecated(),
		"flags":       number("A number to store with the value, for the client's own use."),
		"acquire":     text("Locks the key with this session ID."),
		"release":     text("Releases this session's lock on the key."),
		"kv.since":    text("With `recurse`, returns only the changes since this `Cursor` of the previous response, and blocks if `wait` is set. `0` starts a listing."),
		"kv.limit":    number("With `since`, the most keys in one response. The default and the maximum are 10,000."),
		"history.key": text("The key, or with `recurse` the prefix."),
		"values":      flag("Includes the values. The key must have a prefix that is listed in limits.kv_history_prefixes."),

		"event.node":    text("A regular expression for the nodes that receive the event."),
		"event.service": text("A regular expression for the services whose nodes receive the event."),
		"event.tag":     text("A regular expression for a tag of those services."),
		"event.name":    text("Selects events with this name."),
		"connect":       flag("Returns only mesh-capable instances."),

		"pem":            flag("Returns the certificates as a PEM bundle."),
		"source":         text("The source service.").required(),
		"destination":    text("The destination service.").required(),
		"source-type":    text("The type of the source.", "consul"),
		"default-policy": marker("Includes the default intention policy."),
		"by":             text("The side of the intentions to match.", "source", "destination").required(),
		"match.name":     texts("The services to match.").required(),
		"compile-dc":     text("Compiles the chain as this datacenter would."),
		"explain":        flag("Adds `Explanation`: why the peering has its state, and what to do."),
		"exported.peer":  text("The name of the cluster peer.").required(),
		"mesh.service":   text("Lets the server omit the services and connections beyond this service's neighbors."),
		"topology.kind":  text("The service kind: empty for an ordinary service, `ingress-gateway` or `api-gateway`.").required().orEmpty(),
		"text":           text("The words to search for."),

		"window":          text("The period to summarize, such as `5m`. The default is `1m`, and the maximum is `1h`."),
		"traffic.service": text("Selects the pairs that have this service at one end, and adds its totals. `Coverage` then lists only the services in these pairs, and services with a proxy that does not report."),
		"series":          flag("Adds time series. Requires `service`."),
		"failing":         flag("Selects the pairs that are failing, or have denials or at least 1% errors in the window, and omits `Coverage`. Not with `service`."),

		"raft.id":      text("The server's Raft ID."),
		"raft.address": text("The server's Raft address, as `IP:port`."),
		"relay-factor": number("Relays each response through this many other members, from 0 to 5."),
		"local-only":   flag("Lists only the keys of the local LAN pool."),
		"global":       flag("Includes all datacenters."),

		"keep-join-token": flag("Does not revoke the join token that enrolled the node."),

		"policy":       text("Selects objects linked to this policy ID."),
		"role":         text("Selects tokens linked to this role ID."),
		"authmethod":   text("Selects objects that belong to this auth method."),
		"servicename":  text("Selects tokens with this service identity."),
		"expanded":     marker("Includes the token's policies and roles."),
		"resource":     text("The ACL resource, such as `key`.").required(),
		"access":       text("The access level, such as `read`. For keys, `read-prefix` and `write-prefix` cover every key with a prefix.").required(),
		"explain.name": text("The name of the key, node, service or other object."),
		"accessor":     text("The accessor ID of the token to explain. The default is the request's token."),
	}
}

func responseHeaders() map[string]parameter {
	return map[string]parameter{
		"X-Consul-Index":                    number("The index to send as `index` in the next blocking query."),
		"X-Consul-KnownLeader":              boolean("Whether the responding server knows a leader."),
		"X-Consul-LastContact":              number("Milliseconds since the responding server heard from the leader."),
		"X-Consul-Effective-Consistency":    text("The consistency mode used: `leader`, `stale` or `consistent`."),
		"X-Consul-Query-Backend":            text("How the query was served."),
		"X-Consul-Results-Filtered-By-ACLs": boolean("Present if ACLs removed results."),
		"X-Consul-Datacenter":               text("The datacenter that responded, if it is remote or a prepared query chose it."),
		"X-Consul-Default-ACL-Policy":       text("The agent's default ACL policy.", "allow", "deny"),
		"X-Consul-Translate-Addresses":      boolean("Present if `translate_wan_addrs` is enabled."),
		"X-Consul-ContentHash":              text("The hash to send as `hash` in the next blocking query."),
		"X-Consul-Undo-Server":              text("The address of the server that has saved the replaced state."),
		"X-Consul-Undo-File":                text("The path of the snapshot on that server that undoes the restore."),
		"X-Consul-Warning":                  text("A field of the request that has no effect, and why. The header can repeat."),
		"X-Consul-Reason":                   text("The reason for the HTTP status."),
		"X-Cache":                           text("Whether the result came from the agent's cache.", "HIT", "MISS"),
		"Age":                               number("The age of a cached result, in seconds."),
		"Retry-After":                       number("Seconds to wait before a retry. Present if a retry may succeed."),
	}
}

// impliedHeaders returns the response headers that follow from an operation's query parameters and permission.
func impliedHeaders(op Operation) string {
	keys, headers := strings.Fields(op.Query), "X-Consul-Default-ACL-Policy X-Consul-Translate-Addresses"
	if slices.Contains(keys, "stale") {
		headers += " X-Consul-Index X-Consul-KnownLeader X-Consul-LastContact X-Consul-Effective-Consistency X-Consul-Query-Backend X-Consul-Datacenter"
	}
	if slices.Contains(keys, "index") {
		headers += " X-Consul-Index"
	}
	if slices.Contains(keys, "stale") || strings.Contains(op.Permission, "filtered") {
		headers += " X-Consul-Results-Filtered-By-ACLs"
	}
	if slices.Contains(keys, "cached") {
		headers += " X-Cache Age"
	}
	return headers
}
