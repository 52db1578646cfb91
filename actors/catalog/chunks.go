package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/verifier"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/wire"
)

// Leaders of Consul split writes of more than 512 KiB into chunks. Each chunk is a log
// entry, and its Extensions identify it in the protobuf format of
// github.com/hashicorp/go-raftchunking. The whole entry is applied when its last chunk
// arrives. Our leaders do not split entries.

// maxChunked limits the total size of incomplete entries, in bytes.
const maxChunked = MaxEntry / 2

// maxChunks limits the chunks of an entry. Consul's chunks have 512 KiB.
const maxChunks = 4096

// chunks holds the chunks of incomplete entries. It drops those of earlier terms: the new
// leader has already reported these writes as lost.
type chunks struct {
	term uint64
	ops  map[uint64]*partialEntry
	size int
}

// partialEntry is an entry of which some chunks have arrived. The chunks are not
// modified.
type partialEntry struct {
	count    uint32
	received map[uint32][]byte // by number
}

// chunkInfo identifies a chunk: the operation that it belongs to, its number, and the
// number of chunks.
type chunkInfo struct {
	op         uint64
	seq, count uint32
}

var errChunkInfo = errors.New("its chunk information is invalid")

// Field numbers of go-raftchunking's ChunkInfo.
const (
	fieldOp protowire.Number = iota + 1
	fieldSeq
	fieldCount
)

func readChunkInfo(b []byte) (p chunkInfo, err error) {
	for field, err := range wire.ProtoValues(b) {
		if err != nil {
			return p, errChunkInfo
		}
		if field.Kind != protowire.VarintType {
			continue
		}
		switch v := field.Varint; field.Number {
		case fieldOp:
			p.op = v
		case fieldSeq:
			p.seq = uint32(v) //nolint:gosec // as protobuf reads it
		case fieldCount:
			p.count = uint32(v) //nolint:gosec // the same
		}
	}
	if p.seq >= p.count || p.count > maxChunks {
		return p, errChunkInfo
	}
	return p, nil
}

// add adds a chunk. If its entry is complete now, add returns the whole entry.
func (c *chunks) add(log *raft.Log) (whole []byte, err error) {
	info, err := readChunkInfo(log.Extensions)
	if err != nil {
		return nil, err
	}
	if c.ops == nil || c.term != log.Term {
		*c = chunks{term: log.Term, ops: map[uint64]*partialEntry{}}
	}
	op := c.ops[info.op]
	if op == nil {
		op = &partialEntry{count: info.count, received: map[uint32][]byte{}}
		c.ops[info.op] = op
	}
	if c.size += len(log.Data) - len(op.received[info.seq]); c.size > maxChunked {
		*c = chunks{term: log.Term, ops: map[uint64]*partialEntry{}}
		return nil, fmt.Errorf("dropped all incomplete entries, because their chunks exceed %d bytes", maxChunked)
	}
	op.received[info.seq] = log.Data
	if len(op.received) < int(op.count) {
		return nil, nil
	}
	delete(c.ops, info.op)
	for _, seq := range slices.Sorted(maps.Keys(op.received)) {
		whole = append(whole, op.received[seq]...)
	}
	c.size -= len(whole)
	return whole, nil
}

// isCheckpoint reports whether an entry is a checkpoint, with which servers compare their logs. Its Extensions are not
// protobuf. It does not change the state.
func isCheckpoint(log *raft.Log) bool {
	return len(log.Data) > 0 && wire.MessageType(log.Data[0])&^wire.IgnoreUnknownTypeFlag == wire.RaftLogVerifierCheckpoint &&
		len(log.Extensions) >= 8 && binary.LittleEndian.Uint64(log.Extensions) == verifier.ExtensionMagicPrefix
}

// chunkRecord is the snapshot record with the chunks of incomplete entries.
type chunkRecord struct {
	ChunkMap map[uint64][]*recordedChunk
}

// recordedChunk is a chunk in a snapshot. Missing chunks are nil.
type recordedChunk struct {
	OpNum       uint64
	SequenceNum uint32
	NumChunks   uint32
	Term        uint64
	Data        []byte
}

// record returns the snapshot record, or nil if there are no chunks.
func (c *chunks) record() *chunkRecord {
	if len(c.ops) == 0 {
		return nil
	}
	r := &chunkRecord{ChunkMap: make(map[uint64][]*recordedChunk, len(c.ops))}
	for id, op := range c.ops {
		recorded := make([]*recordedChunk, op.count)
		for seq, data := range op.received {
			recorded[seq] = &recordedChunk{OpNum: id, SequenceNum: seq, NumChunks: op.count, Term: c.term, Data: data}
		}
		r.ChunkMap[id] = recorded
	}
	return r
}

// chunks returns the chunks in a snapshot record.
func (r *chunkRecord) chunks() (c chunks) {
	c.ops = map[uint64]*partialEntry{}
	for id, recorded := range r.ChunkMap {
		if len(recorded) > maxChunks {
			continue
		}
		op := &partialEntry{count: uint32(len(recorded)), received: map[uint32][]byte{}} //nolint:gosec // at most maxChunks
		for seq, p := range recorded {
			if p != nil {
				c.term = max(c.term, p.Term)
				op.received[uint32(seq)] = p.Data //nolint:gosec // the same
				c.size += len(p.Data)
			}
		}
		c.ops[id] = op
	}
	return c
}
