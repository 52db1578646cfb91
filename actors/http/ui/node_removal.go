package ui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// hasAgent reports whether a node's checks include the one that the leader registers for each agent.
func hasAgent(checks wire.HealthChecks) bool {
	return slices.ContainsFunc(checks, func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID })
}

func deregistrationPage(r *pageRequest) (any, error) { return r.deregistration() }

// deregistration describes the removal of the instance or the external node named in the URL.
func (r *pageRequest) deregistration() (removal, error) {
	n, id, err := r.node()
	if err != nil {
		return removal{}, err
	}
	v := removal{What: "the node", Name: n.Node, Back: r.Link("nodes", n.Node), Effect: "This also deletes its instances, checks and sessions. "}
	if id != "" {
		v = removal{What: "the instance", Name: id, Back: r.Link("services", r.Part("name"), "instances", n.Node, id), Effect: "Clients no longer find it. "}
	}
	switch {
	case !hasAgent(n.Checks) && !r.isHere(n.Node):
		v.Effect += "The node has no agent, so it returns only if it is registered again."
	case id == "" || id == wire.ConsulServiceID:
		return removal{}, &Problem{
			Status: http.StatusConflict, Title: v.Name + " cannot be removed here", Text: "The leader registers it for as long as the agent on " + n.Node + " is a member.",
			Remedy: "Make that agent leave. If its machine is permanently gone, run:", Code: "consul force-leave " + statusrpc.ShellWord(n.Node),
		}
	case r.isHere(n.Node):
		v.Effect += "This agent deregisters the service and its checks. It returns only if it is registered again."
	default:
		v.Effect += "The agent on " + n.Node + " registers it again within a minute or two. If that agent is gone, this removes the instance permanently."
	}
	if last := r.lastUsable(n, id); last != nil {
		v.Effect += " No usable instance would be left of " + strings.Join(last, ", ") + "."
	}
	texts := []string{n.ID, n.Address}
	for _, s := range n.Services {
		texts = append(texts, fmt.Sprint(s.ID, " ", s.ModifyIndex))
	}
	v.Version = versionOfTexts(texts...)
	return v, nil
}

func deregister(r *pageRequest) (string, error) {
	node, id := r.maintained()
	shown, err := r.deregistration()
	if err == nil {
		err = r.checkVersion(shown.Version, "The registration of "+shown.Name+" has changed since you opened this page.", "")
	}
	switch {
	case err != nil:
		return "", err
	case r.isHere(node):
		err = r.writeHere("/v1/agent/service/deregister/", id)
	default:
		err = r.write(http.MethodPut, nil, &wire.DeregisterRequest{Datacenter: r.Datacenter(), Node: node, ServiceID: id}, "/v1/catalog/deregister", "")
	}
	if err != nil {
		return "", refused(err, shown.Name+" was not removed")
	}
	r.doneHere("Removed " + shown.Name + ".")
	if id == "" {
		return r.Link("nodes"), nil
	}
	return r.Link("services", r.Part("name"), "instances"), nil
}
