package raft

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"unicode/utf8"

	"github.com/hashicorp/raft"
)

// parsePeers parses peers.json. It accepts both formats of Consul: a list of objects
// with the ID and the address of each server (raft protocol 3), or a list of addresses
// (older protocols). identify returns the ID of the server at an address.
func parsePeers(data []byte, identify func(address string) (id string, ok bool)) (raft.Configuration, error) {
	var conf raft.Configuration
	if !utf8.Valid(data) {
		return conf, errors.New("the file is not UTF-8")
	}
	var entries []json.RawMessage
	if err := json.Unmarshal(data, &entries); err != nil {
		if found, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			err = errors.New("found a JSON " + found.Value)
		}
		return conf, fmt.Errorf("the file is not a JSON list: %w", err)
	}
	if len(entries) == 0 {
		return conf, fmt.Errorf("the file lists no servers")
	}
	ids, addresses, voters := map[raft.ServerID]int{}, map[raft.ServerAddress]int{}, 0
	for i, entry := range entries {
		s, err := parsePeer(entry, identify)
		if err != nil {
			return conf, fmt.Errorf("entry %d: %w", i+1, err)
		}
		if other, twice := ids[s.ID]; twice {
			return conf, fmt.Errorf("entries %d and %d have the same ID %q", other, i+1, s.ID)
		}
		if other, twice := addresses[s.Address]; twice {
			return conf, fmt.Errorf("entries %d and %d have the same address %q", other, i+1, s.Address)
		}
		ids[s.ID], addresses[s.Address] = i+1, i+1
		if s.Suffrage == raft.Voter {
			voters++
		}
		conf.Servers = append(conf.Servers, s)
	}
	if voters == 0 {
		return conf, fmt.Errorf("the file lists no voters")
	}
	return conf, nil
}

func parsePeer(entry json.RawMessage, identify func(address string) (id string, ok bool)) (raft.Server, error) {
	var s raft.Server
	var address string
	if json.Unmarshal(entry, &address) == nil {
		id, ok := identify(address)
		if !ok {
			return s, fmt.Errorf("the log has no server at %q, so its ID must be specified", address)
		}
		s = raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(address)}
	} else {
		var p struct {
			ID       string `json:"id"`
			Address  string `json:"address"`
			NonVoter bool   `json:"non_voter"`
		}
		if json.Unmarshal(entry, &p) != nil {
			return s, fmt.Errorf("expected an address or an object with id, address and non_voter")
		}
		s = raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)}
		if p.NonVoter {
			s.Suffrage = raft.Nonvoter
		}
	}
	if s.ID == "" {
		return s, fmt.Errorf("missing id")
	}
	if _, _, err := net.SplitHostPort(string(s.Address)); err != nil {
		return s, fmt.Errorf("the address is not host:port: %w", err)
	}
	return s, nil
}
