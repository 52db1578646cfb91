package catalog

import (
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages/wire"
)

// fsmEvent is a message from the FSM, on raft's goroutine, to the catalog actor. These
// messages are used only in this package.
type fsmEvent interface{ isFSMEvent() }

type (
	// entrySkipped is sent once for each unknown type.
	entrySkipped struct {
		Type   wire.MessageType
		Index  uint64
		Reason string
	}
	// entryUnreadable is sent for each entry whose body cannot be decoded.
	entryUnreadable struct {
		Type  wire.MessageType
		Index uint64
		Err   error
	}
	// restored is sent when a snapshot has replaced the state.
	restored struct {
		Index   uint64
		Records int
		Skipped map[wire.MessageType]int   // records that cannot be decoded
		Reasons map[wire.MessageType]error // for the last skipped record of each type
		Kept    map[wire.MessageType]int   // records without a use here, which are in our snapshots again
		Merged  error                      // names a namespace or partition whose objects are now in the default one
		Missing string                     // describes an entry that the state lacked when this server took the snapshot

		chunks chunks // of entries that were incomplete in the snapshot
	}
	// stateBroken is sent once. The FSM applies no entries after it.
	stateBroken struct {
		Type  wire.MessageType
		Index uint64
		Panic any
		Stack []byte
	}
)

func (*entrySkipped) isFSMEvent()    {}
func (*entryUnreadable) isFSMEvent() {}
func (*restored) isFSMEvent()        {}
func (*stateBroken) isFSMEvent()     {}

// setListener sets the address that receives events; the zero address removes it. If the
// state broke earlier, the listener is notified at once.
func (f *FSM) setListener(to ask.Own) {
	f.listener.Store(&to)
	if broken := f.broken.Load(); broken != nil {
		to.Tell(broken)
	}
}

func (f *FSM) notify(n fsmEvent) {
	if to := f.listener.Load(); to != nil {
		to.Tell(n)
	}
}
