package http

import (
	"cmp"
	"net/http"
	"reflect"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
)

// member is a member of a gossip pool in the API. It has the fields of serf.Member.
type member struct {
	Name   string
	Addr   string
	Port   uint16
	Tags   map[string]string
	Status int

	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

func memberOf(m messages.Member) member {
	return member{
		Name: m.Name, Addr: m.Addr.String(), Port: m.Port, Tags: m.Tags, Status: m.Status.Code(),
		ProtocolMin: m.ProtocolMin, ProtocolMax: m.ProtocolMax, ProtocolCur: m.ProtocolCur,
		DelegateMin: m.DelegateMin, DelegateMax: m.DelegateMax, DelegateCur: m.DelegateCur,
	}
}

// anySegment is the segment that old versions of `consul members` ask for. It means all members.
const anySegment = "_all"

// agentMembers answers with the members of the LAN pool, or of the WAN pool.
func agentMembers(r *request) (*answer, error) {
	if err := r.checkTenancy(refusePartition); err != nil {
		return nil, err
	}
	segment := r.param("segment")
	all := segment == "" || segment == anySegment
	published, cache := r.api.cfg.LANView, &r.api.lanMembers
	if r.flag("wan") {
		if !all {
			return nil, newError(http.StatusBadRequest, "Cannot provide a segment with wan=true")
		}
		published, cache = r.api.cfg.WANView, &r.api.wanMembers
	}
	filter, err := endpoint.CompileFilter[member](dispatch.FilterTime(r.Context()), r.param("filter"))
	if err != nil {
		return nil, err
	}
	visible, err := r.filter()
	if err != nil {
		return nil, err
	}
	members := cmp.Or(load(published), &messages.PoolView{}).Members
	shown := &render.Joined[member]{Brackets: "[]", Total: len(members), Cache: cache}
	for _, m := range members {
		if visible.shows(acl.NodeRead(m.Name)) && (all || m.Tags["segment"] == segment) {
			if m := memberOf(m); filter.Match(m) {
				shown.Add(m.Name, m, func(a, b member) bool { return reflect.DeepEqual(a, b) })
			}
		}
	}
	return jsonAnswer(shown), filter.Err()
}
