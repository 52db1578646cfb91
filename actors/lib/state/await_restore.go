package state

// MetadataAwaitRestore marks the state of a cluster that waits for a snapshot restore. It is the first entry of that cluster's log,
// and only a restore removes it.
const MetadataAwaitRestore = "await-restore"

// AwaitsRestore reports whether the state has MetadataAwaitRestore. It then holds only what the servers need to form a cluster and
// to authorize the restore.
func (v *View) AwaitsRestore() bool { return v.awaitsRestore }
