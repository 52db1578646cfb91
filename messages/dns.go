package messages

import (
	"context"
	"net/netip"
	"time"
)

// DNSConfig holds the settings of dns_config, which can change while the agent runs.
type DNSConfig struct {
	AllowStale       bool                     `config:"allow_stale"`
	MaxStale         time.Duration            `config:"max_stale"`
	UseCache         bool                     `config:"use_cache"`     // answer from the cache what would need a request to a server
	CacheMaxAge      time.Duration            `config:"cache_max_age"` // oldest cached answer to use; 0: no limit
	NodeTTL          time.Duration            `config:"node_ttl"`
	ServiceTTL       map[string]time.Duration `config:"service_ttl"` // by service; "web*" and "*" are patterns. An exact name wins, then the longest pattern
	OnlyPassing      bool                     `config:"only_passing"`
	UDPAnswerLimit   int                      `config:"udp_answer_limit"`
	ARecordLimit     int                      `config:"a_record_limit"`
	UDPResponseRate  int                      `config:"udp_response_rate"` // limit for one public network, in units of 512 bytes a second; 0: no limit
	EnableTruncate   bool                     `config:"enable_truncate"`
	DisableCompress  bool                     `config:"disable_compression"`
	NodeMetaTXT      bool                     `config:"enable_additional_node_meta_txt"` // add TXT records with node metadata to A and SRV answers
	SOA              SOAConfig                `config:"soa"`
	RecursorTimeout  time.Duration            `config:"recursor_timeout"`
	RecursorStrategy string                   `config:"recursor_strategy"` // sequential (also if empty) or random
	RecurseForAll    bool                     `config:"recurse_for_all"`   // also for clients outside private networks and our own

	MultipleTags   bool `config:"enable_multiple_tags"`  // accept names such as web.service.v1.tag.primary.tag
	ARecordWeights bool `config:"a_record_weights"`      // order A and AAAA records by the instances' weights
	LocalityAware  bool `config:"locality_aware_lookup"` // prefer the instances that are closest to this agent

	DisableGossipHealth bool `config:"disable_gossip_health"` // without a leader, return the catalog's instances whatever gossip says

	Recursors []string `config:"/recursors"` // host:port
}

// SOAConfig holds the fields of the SOA record, in seconds.
type SOAConfig struct {
	Refresh uint32 `config:"refresh"`
	Retry   uint32 `config:"retry"`
	Expire  uint32 `config:"expire"`
	MinTTL  uint32 `config:"min_ttl"`
}

// DNSResponder answers DNS messages that do not come over the sockets of the DNS listener, which publishes it.
type DNSResponder struct {
	// Answer answers a message of a client, in the size for UDP or for TCP. It may block as long as a query may take. The error
	// says why the message cannot be read.
	Answer func(msg []byte, client netip.Addr, tcp bool) ([]byte, error)
	// Explain runs a query, and returns the part of its course that the question's token may read.
	Explain func(context.Context, DNSQuestion) (*DNSExplanation, error)
}

// LeaderChecked reports whether this agent reaches a server that has a working leader.
//
// The router passes it to its rules for an outage after each check that finds no leader,
// and after the first one that finds one. These rules decide which instances DNS omits.
//
// It is not sent between actors.
type LeaderChecked struct {
	Found bool
	Began time.Time // of the check
}
