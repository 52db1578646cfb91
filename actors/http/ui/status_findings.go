package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// status reads the list of `consul status`. A user without operator:read gets an empty one.
func (r *pageRequest) status() (status statusrpc.Status, err error) {
	if err = r.glance(&status, "/v1/operator/status"); isRefusal(err) {
		err = nil
	}
	return status, err
}

// applyStatus replaces autopilot's verdicts with the stricter ones of the status.
func (p *peers) applyStatus(status *statusrpc.Status) {
	for _, s := range p.List {
		if slices.ContainsFunc(status.Servers, func(o statusrpc.Server) bool { return o.Address == s.Address && !o.Working }) {
			s.State = wire.HealthCritical
		}
	}
	if status.FailureTolerance != nil {
		p.Tolerance = *status.FailureTolerance
	}
}

func (h *health) statusFindings() (all []finding) {
	if h.statusErr != nil {
		return []finding{{Status: wire.HealthWarning, Title: "The cluster's status cannot be read", Text: h.statusErr.Error()}}
	}
	all = h.findingsOf(h.status.Problems)
	if n := h.status.Hidden; n > 0 {
		all = append(all, finding{ID: "hidden", Status: wire.HealthWarning, Title: count(n, "problem") + " hidden by ACLs", Text: "Your token cannot read their nodes or services."})
	}
	return all
}

// findingsOf returns the entries of the status's problems or advice.
func (h *health) findingsOf(problems []statusrpc.Problem) (all []finding) {
	for _, p := range problems {
		shown := p.Entries[:min(len(p.Entries), maxFindings)]
		for _, e := range shown {
			f := finding{
				ID: string(p.Cause) + " " + e.Name(), Status: string(p.Severity), Title: p.Summary, Text: e.Detail, Since: e.Since, Steps: e.Remedy,
				Down: e.Node == "" && p.Severity == statusrpc.Critical,
			}
			if e.Name() != "" {
				f.Title = e.Name() + ": " + f.Title
			}
			switch {
			case p.Cause == "peering-failing":
				f.Page = []string{"peers", e.Subject}
			case p.Cause == tooFewInstances:
				f.Page = []string{"services", e.Service, "instances"}
			case p.Cause == "route-not-in-effect":
				f.Page = strings.SplitN("config/"+e.Subject, "/", 3)
			case slices.ContainsFunc(h.members, func(m *member) bool { return m.Name == e.Node }):
				f.Page = []string{"nodes", e.Node}
			}
			all = append(all, f)
		}
		if more := p.Count - len(shown); more > 0 {
			all = append(all, finding{
				ID: string(p.Cause), Status: string(p.Severity), Title: fmt.Sprintf("%d more: %s", more, p.Summary),
				Remedy: "List them:", Code: "consul status -detailed -datacenter=" + statusrpc.ShellWord(h.status.Datacenter),
			})
		}
	}
	return all
}

const tooFewInstances = "too-few-instances"

// statusHasTooFew reports whether the status lists a service as below its min-instances.
func (h *health) statusHasTooFew(service string) bool {
	return slices.ContainsFunc(h.status.Problems, func(p statusrpc.Problem) bool {
		return p.Cause == tooFewInstances && slices.ContainsFunc(p.Entries, func(e statusrpc.Entry) bool { return e.Service == service })
	})
}

// statusExplains reports whether the status accounts for a node whose serfHealth check fails.
func (h *health) statusExplains(node string) bool {
	return slices.ContainsFunc(h.status.Problems, func(p statusrpc.Problem) bool {
		failed := p.Cause == "agent-failed" || p.Cause == "ephemeral-agent-failed"
		return failed && p.Count > len(p.Entries) ||
			(failed || p.Severity == statusrpc.Critical) && slices.ContainsFunc(p.Entries, func(e statusrpc.Entry) bool { return e.Node == node })
	})
}
