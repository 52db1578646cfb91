package wire

// SnapshotOp is an operation on a snapshot.
type SnapshotOp int

// The operations on snapshots.
const (
	SnapshotSave    SnapshotOp = 0
	SnapshotRestore SnapshotOp = 1
)

// SnapshotRequest asks for an archive of the state, or restores one. On port 8300 it
// has its own connection. To restore, the client sends the archive after this
// request; to save, the server sends it after the SnapshotResponse.
type SnapshotRequest struct {
	Datacenter string
	Token      string `secret:"text"`
	AllowStale bool   // with SnapshotSave: any server may answer, from its own state
	Op         SnapshotOp
	Confirms   bool `codec:",omitempty"` // with SnapshotSave: the snapshot is a backup only once the client confirms that it is stored
}

// SnapshotConfirmsHeader sets SnapshotRequest.Confirms in the HTTP API.
const SnapshotConfirmsHeader = "X-Consul-Confirms-Storage"

// SnapshotResponse answers a SnapshotRequest. After a SnapshotSave on port 8300, the
// archive follows it.
type SnapshotResponse struct {
	Error string // empty on success
	QueryMeta
	Undo *SnapshotUndo `codec:",omitempty"` // after a SnapshotRestore, if the leader has saved the replaced state
}

// SnapshotUndo locates the snapshot that undoes a restore.
type SnapshotUndo struct {
	Server string // the address of the server that has the file
	File   string
}

// These response headers carry SnapshotUndo in the HTTP API.
const (
	SnapshotUndoServerHeader = "X-Consul-Undo-Server"
	SnapshotUndoFileHeader   = "X-Consul-Undo-File"
)
