package migration

import (
	"context"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages"
)

// topic is something that a cluster may use.
type topic struct {
	subject string
	right   string // the rule of a policy that lets a token read all of it
	ask     func(context.Context, *cluster) error

	isList   bool     // the answer has only what the token may read
	optional bool     // versions that do not have it answer 404
	unused   []string // parts of error texts that say that the cluster does not use it

	isStored  bool // it is part of a snapshot, so a rehearsal reports what stops working
	isContext bool // the stored topics depend on what it records
}

// The rules that most topics need.
const (
	readOperator = `operator = "read"`
	readCatalog  = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }`
)

// topics are asked in this order. A judge may need what an earlier one has stored.
var topics = []topic{
	get("agent", `agent_prefix "" { policy = "read" }`, "/v1/agent/self", judgeAgent).asContext(),
	get("auth methods", `acl = "read"`, "/v1/acl/auth-methods", judgeAuthMethods).or("ACL support disabled", "Token replication is required").stored(),
	get("members", readCatalog, "/v1/agent/members", judgeMembers).list(),
	get("health of the servers", readOperator, "/v1/operator/autopilot/state", judgeServers),
	get("gossip keys", `keyring = "read"`, "/v1/operator/keyring", judgeKeyring).or("encryption not enabled", messages.ErrManagedKeys.Error()).ifEncrypted(),
	get("datacenters", "", "/v1/catalog/datacenters", judgeDatacenters),
	get("services", readCatalog, "/v1/catalog/services", judgeServices).list(),
	get("service mesh", readOperator, "/v1/operator/usage", judgeMesh).asContext(),
	get("mesh certificates", "", "/v1/connect/ca/roots", judgeAuthority).or("Connect must be enabled").stored(),
	{subject: "intentions", right: `service_prefix "" { policy = "read" intentions = "read" }`, ask: checkIntentions, isList: true},
	{subject: "config entries", right: `operator = "read" service_prefix "" { policy = "read" intentions = "read" }`, ask: askConfigEntries, isList: true, isStored: true},
	{subject: "ACL defaults", right: readCatalog, ask: checkACLDefaults, optional: true},
	get("peerings", `peering = "read"`, "/v1/peerings", judgePeerings).or("peering must be enabled"),
	get("prepared queries", `query_prefix "" { policy = "read" }`, "/v1/query", judgeQueries).list().stored(),
	{subject: "checks", right: readCatalog, ask: askChecks, isList: true, isStored: true},
	{subject: "keys", right: `key_prefix "" { policy = "list" }`, ask: askKeys, isList: true},

	// Consul Enterprise. Other agents answer 404.
	get("namespaces", readOperator, "/v1/namespaces", judgeTenants("namespaces", "the keys, services and ACLs of all namespaces would be merged")).absent(),
	get("admin partitions", readOperator, "/v1/partitions", judgeTenants("admin partitions", "their agents cannot join")).absent(),
	get("network segments", readOperator, "/v1/operator/segment", judgeSegments).absent(),
	get("network areas", readOperator, "/v1/operator/area", judgeAreas).absent(),
}

// get returns a topic with one request, whose answer the judge gets.
func get[T any](subject, right, path string, judge func(*cluster, T)) topic {
	return topic{subject: subject, right: right, ask: func(ctx context.Context, c *cluster) error {
		var answer T
		_, err := c.agent.Raw().Query(path, &answer, (&api.QueryOptions{}).WithContext(ctx))
		if err == nil {
			judge(c, answer)
		}
		return err
	}}
}

func (t topic) list() topic      { t.isList = true; return t }
func (t topic) stored() topic    { t.isStored = true; return t }
func (t topic) asContext() topic { t.isContext = true; return t }
func (t topic) absent() topic    { t.optional = true; return t }

// ifEncrypted skips the topic without gossip encryption, because a keyring query then makes every agent log an error.
func (t topic) ifEncrypted() topic {
	ask := t.ask
	t.ask = func(ctx context.Context, c *cluster) error {
		if c.plainGossip {
			return nil
		}
		return ask(ctx, c)
	}
	return t
}

func (t topic) or(unused ...string) topic { t.unused = unused; return t }
