package router

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// checkResult lists the servers of a datacenter that were checked, in that order.
type checkResult struct {
	passed []messages.Server
	failed []failedCheck
}

type failedCheck struct {
	server messages.Server
	err    error
}

// applyCheck moves the first server that passed to the front, and the failed ones to the end. It returns those that are newly
// impaired. A server is impaired only by comparison: if none passed, each is as good as any other.
func (s *state) applyCheck(dc string, r checkResult) (newly []failedCheck) {
	s.impaired = maps.Clone(s.impaired) // the previous map is published
	maps.DeleteFunc(s.impaired, func(addr netip.AddrPort, _ bool) bool {
		return !s.knows(addr) || indexOf(r.passed, addr) >= 0 || len(r.passed) == 0 && indexOf(s.order[dc], addr) >= 0
	})
	if len(r.passed) == 0 {
		return nil
	}
	if i := indexOf(s.order[dc], r.passed[0].Addr); i > 0 {
		s.order[dc] = rotated(s.order[dc], i)
	}
	for _, f := range r.failed {
		if !s.impaired[f.server.Addr] {
			newly = append(newly, f)
		}
		s.impaired[f.server.Addr] = true
		s.demote(dc, f.server.Addr.String())
	}
	return newly
}

func (s *state) knows(addr netip.AddrPort) bool {
	for _, order := range s.order {
		if indexOf(order, addr) >= 0 {
			return true
		}
	}
	return false
}

func indexOf(servers []messages.Server, addr netip.AddrPort) int {
	return slices.IndexFunc(servers, func(s messages.Server) bool { return s.Addr == addr })
}

// rotated returns a copy of order that begins with the server at index i.
func rotated(order []messages.Server, i int) []messages.Server {
	return slices.Concat(order[i:], order[:i])
}
