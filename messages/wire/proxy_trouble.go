package wire

import "time"

// ProxyTrouble is an Envoy that does not have the configuration that it should have.
type ProxyTrouble struct {
	Agent     string // the node of the agent that configures it
	ID        string // of its registration
	Service   string // for which it stands
	Connected time.Time

	Refused   time.Time `json:",omitzero"` // when it has refused resources; zero: it refuses nothing
	Resources string    `json:",omitempty"`
	Reason    string    `json:",omitempty"` // in the words of Envoy
	Problem   string    `json:",omitempty"` // what the agent cannot make of its settings
}

// ProxyTroublesRequest tells the leader the troubles of all Envoys of an agent. Consul has no such request.
type ProxyTroublesRequest struct {
	Datacenter string
	Agent      string
	Troubles   []ProxyTrouble // none: those that were reported have ended
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ProxyTroublesRequest) RequestDatacenter() string { return r.Datacenter }

// ProxyTroubles answers Mesh.Troubles.
type ProxyTroubles struct {
	Troubles []ProxyTrouble // sorted by agent
}
