package ui

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
)

// agentPages are the pages of the section Agent.
var agentPages = []struct{ path, name string }{
	{"agent", "This agent"}, {"agent/members", "Members"}, {"agent/servers", "Servers"}, {"agent/top", "Top usage"}, {"agent/actors", "Actors"}, {"agent/log", "Log"},
}

// AgentPages returns the choices above these pages.
func (r *pageRequest) AgentPages() (all []menuEntry) {
	for _, p := range agentPages {
		all = append(all, menuEntry{p.name, r.Link(strings.Split(p.path, "/")...), r.page.path == p.path})
	}
	return all
}

// agentView is the agent that serves the page.
type agentView struct {
	Config struct {
		Datacenter, NodeName, Version string
		Server                        bool
	}
	DebugConfig map[string]json.RawMessage
	Stats       struct{ Build map[string]string }

	Maintenance upkeep
	Actors      []messages.ActorInfo
}

// Version returns the name, version and revision of the agent's binary.
func (v *agentView) Version() string {
	version := "actor-consul " + v.Stats.Build["own_version"]
	if revision := v.Stats.Build["revision"]; revision != "" {
		version += " (" + revision + ")"
	}
	return version
}

// Failures returns how often actors were restarted.
func (v *agentView) Failures() (n int) {
	for _, a := range v.Actors {
		n += a.Restarts
	}
	return n
}

// essentials are the settings that the page shows, with their names in DebugConfig.
var essentials = [][2]string{
	{"HTTP", "HTTPAddrs"}, {"HTTPS", "HTTPSAddrs"}, {"DNS", "DNSAddrs"}, {"Advertised", "AdvertiseAddrLAN"}, {"Joins", "RetryJoinLAN"},
	{"Data", "DataDir"}, {"ACLs", "ACLsEnabled"},
}

// setting is a value of the configuration as text.
type setting struct{ Name, Value string }

// Essentials returns the settings that tell most.
func (v *agentView) Essentials() (all []setting) {
	for _, e := range essentials {
		var value any
		_ = json.Unmarshal(v.DebugConfig[e[1]], &value) // a missing setting is omitted
		if text := settingText(value); text != "" {
			all = append(all, setting{e[0], text})
		}
	}
	return all
}

func settingText(value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case string:
		return value
	case bool:
		if value {
			return "on"
		}
		return "off"
	case []any:
		text := ""
		for i, one := range value {
			if i > 0 {
				text += ", "
			}
			text += settingText(one)
		}
		return text
	default:
		raw, _ := json.Marshal(value) // it comes from JSON
		return string(raw)
	}
}

// Settings returns the whole configuration, as the agent reports it: without secrets.
func (v *agentView) Settings() string {
	raw, _ := json.MarshalIndent(v.DebugConfig, "", "  ") // it comes from JSON
	return string(raw)
}

// agent shows the agent that serves the page. Other datacenters have other agents.
func agent(r *pageRequest) (any, error) {
	if !r.isOwn() {
		return nil, redirect(r.Link("overview"))
	}
	view := &agentView{}
	if err := r.read(view, "/v1/agent/self", ""); err != nil {
		return nil, err
	}
	checks, err := r.ownChecks()
	if err != nil {
		return nil, err
	}
	view.Maintenance = r.Maintenance(view.Config.NodeName, "", "", checks)
	if err := r.read(&view.Actors, "/v1/agent/actors", ""); err != nil {
		return nil, err
	}
	r.refresh(5 * time.Second)
	return view, nil
}

// maintain takes the node of this agent out of use, or back into use.
func maintain(r *pageRequest) (string, error) {
	checks, err := r.ownChecks()
	u, enable := r.Maintenance("this node", "", "", checks), r.http.PostFormValue("enable") == "true"
	if err == nil {
		err = r.checkMaintenance(u)
	}
	if err != nil {
		return "", err
	}
	if err := r.writeHere("/v1/agent/maintenance", "", "enable", strconv.FormatBool(enable), "reason", r.http.PostFormValue("reason")); err != nil {
		return "", err
	}
	r.done(u.event(enable))
	return r.Link("agent"), nil
}
