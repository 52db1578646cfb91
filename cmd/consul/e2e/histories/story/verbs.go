package story

import "slices"

// Verb is a kind of event.
type Verb string

// Events of an agent's process and machine. After Wipe, Move and Upgrade, the agent is down until Start.
const (
	Start     Verb = "start"
	Add       Verb = "add"       // start a new server
	Stop      Verb = "stop"      // SIGTERM, which makes a client agent leave, and a server with Shape.LeaveOnTerminate
	Kill      Verb = "kill"      // SIGKILL
	Leave     Verb = "leave"     // PUT /v1/agent/leave, which a server may reject
	Interrupt Verb = "interrupt" // SIGINT, which makes any agent leave
	Wipe      Verb = "wipe"      // kill a server or an ephemeral client agent, and delete its data directory
	Destroy   Verb = "destroy"   // kill a server that never returns
	Move      Verb = "move"      // kill an agent, and give it a new address
	Upgrade   Verb = "upgrade"   // kill an agent of the previous release, and replace its binary
	Clone     Verb = "clone"     // run a copy of a client agent's data directory at a new address, until the next step
)

// Events of a client agent.
const (
	Rename    Verb = "rename"     // kill it, and give it a new node name; the story keeps calling it by the first one
	Reap      Verb = "reap"       // wait until all agents have reaped it; needs Shape.Reaping
	Rebuild   Verb = "rebuild"    // once it is known to be down, start an agent of the second cluster with its name and address
	FailCheck Verb = "fail-check" // make its service's check critical, also after a restart
	PassCheck Verb = "pass-check"
)

// Faults of one agent. They last until Heal, or until its process exits.
const (
	Pause            Verb = "pause"
	HangDisk         Verb = "hang-disk"
	SlowDisk         Verb = "slow-disk"
	FillDisk         Verb = "fill-disk"
	ExhaustFiles     Verb = "exhaust-files"
	LosePackets      Verb = "lose-packets"
	DropLargePackets Verb = "drop-large-packets"
)

// Blocks between two groups: "A from B" blocks both directions, and "A to B" only one. They last until Heal.
const (
	BlockRPC    Verb = "block-rpc"    // port 8300
	BlockGossip Verb = "block-gossip" // port 8301
	Partition   Verb = "partition"    // all ports
)

// An operator's actions on a node.
const (
	ForceLeave Verb = "force-leave"
	RemovePeer Verb = "remove-peer"
	Transfer   Verb = "transfer-to" // transfer leadership
	Join       Verb = "join"        // "join A to B" within the cluster, which causes a full gossip sync
	Repoint    Verb = "repoint"     // reload a server with a retry_join that names the second cluster
	Merge      Verb = "merge"       // tell an agent to join the second cluster, which must fail
)

// Events of the whole cluster.
const (
	Heal            Verb = "heal" // end all faults and blocks
	Save            Verb = "save-snapshot"
	Restore         Verb = "restore-snapshot" // the last one that was saved, or else one from the start
	RotateCA        Verb = "rotate-ca"
	RotateGossipKey Verb = "rotate-gossip-key"
)

var (
	faults       = []Verb{Pause, HangDisk, SlowDisk, FillDisk, ExhaustFiles, LosePackets, DropLargePackets}
	blocks       = []Verb{BlockRPC, BlockGossip, Partition}
	clientVerbs  = []Verb{Rename, Reap, Rebuild, FailCheck, PassCheck}
	clusterVerbs = []Verb{Heal, Save, Restore, RotateCA, RotateGossipKey}

	// Verbs lists all kinds of events.
	Verbs = slices.Concat(faults, blocks, clientVerbs, clusterVerbs,
		[]Verb{Start, Add, Stop, Kill, Leave, Interrupt, Wipe, Destroy, Move, Upgrade, Clone, ForceLeave, RemovePeer, Transfer, Join, Repoint, Merge})
)

// IsFault reports whether the verb is a fault of one agent.
func (v Verb) IsFault() bool { return slices.Contains(faults, v) }

// IsBlock reports whether the verb blocks ports between two groups.
func (v Verb) IsBlock() bool { return slices.Contains(blocks, v) }

// IsLeave reports whether the verb tells a server to leave.
func (v Verb) IsLeave() bool { return v == Leave || v == Interrupt }

// HasNodes reports whether the verb applies to nodes, and not to the whole cluster.
func (v Verb) HasNodes() bool { return !slices.Contains(clusterVerbs, v) }

// HasOthers reports whether the verb needs a second group of nodes.
func (v Verb) HasOthers() bool { return v.IsBlock() || v == Join }
