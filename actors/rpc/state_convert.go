package rpc

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// This file converts the answers of the actors into those of the protocol.

// membersResponse has the members of a pool, in the same order.
func membersResponse(v *messages.PoolView) agentrpc.MembersResponse {
	out := agentrpc.MembersResponse{Members: make([]agentrpc.Member, 0, len(v.Members))}
	for _, m := range v.Members {
		out.Members = append(out.Members, agentrpc.Member{
			Name:        m.Name,
			Addr:        m.Addr.Unmap().AsSlice(),
			Tags:        m.Tags,
			Status:      string(m.Status),
			Port:        m.Port,
			ProtocolMin: m.ProtocolMin,
			ProtocolMax: m.ProtocolMax,
			ProtocolCur: m.ProtocolCur,
			DelegateMin: m.DelegateMin,
			DelegateMax: m.DelegateMax,
			DelegateCur: m.DelegateCur,
		})
	}
	return out
}

// keyringResponse merges the answers of all pools. Keys and nodes are sorted by name.
func keyringResponse(pools []*wire.KeyringResponse) agentrpc.KeyringResponse {
	var out agentrpc.KeyringResponse
	for _, p := range pools {
		dc, pool := p.Datacenter, "LAN"
		if p.WAN {
			pool = "WAN"
		}
		for _, node := range slices.Sorted(maps.Keys(p.Messages)) {
			out.Messages = append(out.Messages, agentrpc.KeyringMessage{Datacenter: dc, Pool: pool, Node: node, Message: p.Messages[node]})
		}
		for _, key := range slices.Sorted(maps.Keys(p.Keys)) {
			out.Keys = append(out.Keys, agentrpc.KeyringEntry{Datacenter: dc, Pool: pool, Key: key, Count: p.Keys[key]})
		}
		out.Info = append(out.Info, agentrpc.KeyringInfo{Datacenter: dc, Pool: pool, NumNodes: p.NumNodes, Error: p.Error})
	}
	return out
}

func actorsResponse(tree []messages.ActorInfo) agentrpc.ActorsResponse {
	out := agentrpc.ActorsResponse{Actors: make([]agentrpc.Actor, 0, len(tree))}
	for _, a := range tree {
		out.Actors = append(out.Actors, agentrpc.Actor{
			Name:          a.Name,
			State:         string(a.State),
			MailboxDepth:  a.MailboxDepth,
			Handled:       a.Handled,
			Restarts:      a.Restarts,
			Since:         unixNano(a.Since),
			LastFailure:   a.LastFailure,
			LastFailureAt: unixNano(a.LastFailureAt),
			Purpose:       a.Purpose,
			Served:        a.Served,
			Parent:        a.Parent,
			Busy:          a.Busy,
			Message:       a.Message,
		})
	}
	return out
}

// unixNano returns 0 for the zero time.
func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func leaveRecord(p messages.LeaveProgress) agentrpc.LeaveRecord {
	return agentrpc.LeaveRecord{
		Step: p.Step, Owner: p.Owner, Done: p.Done, Note: p.Note, Err: p.Err, Took: p.Took, Budget: p.Budget,
	}
}

func reloadResponse(r messages.ReloadReport) agentrpc.ReloadResponse {
	return agentrpc.ReloadResponse{
		Applied: r.Applied, NeedsRestart: r.NeedsRestart, Unchanged: r.Unchanged, NoEffect: r.NoEffect, Certificates: r.Certificates, LeftOut: r.LeftOut,
	}
}

// lostLinesEntry returns the log entry that reports lost lines to a slow client.
func lostLinesEntry(now time.Time, lost int) messages.LogEntry {
	text := strconv.Itoa(lost) + " log lines were dropped because this client reads too slowly"
	if lost == 1 {
		text = "1 log line was dropped because this client reads too slowly"
	}
	return messages.LogEntry{Time: now, Level: lostLinesLevel, Logger: "agent", Text: text}
}

// unseen returns the entries after the one with the sequence number last.
func unseen(entries []messages.LogEntry, last uint64) []messages.LogEntry {
	i, _ := slices.BinarySearchFunc(entries, last+1, func(e messages.LogEntry, seq uint64) int {
		return cmp.Compare(e.Seq, seq)
	})
	return entries[i:]
}
