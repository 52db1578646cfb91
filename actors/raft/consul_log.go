package raft

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// consulLog is the file in which Consul stores its log by default.
const consulLog = "raft.db"

// guardText is at the beginning of our own file of that name. Consul looks only at this file
// and would otherwise start without data, or with those of an old snapshot, and say nothing.
// It cannot open ours, and exits with an error.
const guardText = `This is not a log of Consul. The log of this server is in the folder wal.

Consul reads that folder if its configuration has
    raft_logstore { backend = "wal" }
and this file has been deleted. Without that setting, move the whole folder raft away,
start Consul, and use "consul snapshot restore".
`

// guardSize is the size of the file. It has the two pages that BoltDB reads first.
const guardSize = 64 << 10

var (
	errConsulLog = errors.New("the directory contains a log in Consul's default format (" + consulLog + ", BoltDB), which this agent cannot read")
	errTwoLogs   = errors.New("the directory contains this agent's log (wal) and a newer log written by Consul (" + consulLog + ", BoltDB), which this agent cannot read")
)

// CheckDataDir returns an error if a data directory has a log that only Consul can read, or a superseded one. An
// agent checks that before other agents hear of it.
func CheckDataDir(dataDir string) error {
	dir := filepath.Join(dataDir, "raft")
	if err := checkConsulLog(dir); err != nil {
		return explain(dir, 0, err)
	}
	return checkSuperseded(dir)
}

func checkConsulLog(dir string) error {
	f, err := os.Open(filepath.Join(dir, consulLog))
	if err != nil {
		return nil // there is none, or opening the log will fail, too
	}
	defer f.Close()
	begin := make([]byte, len(guardText))
	if _, err := io.ReadFull(f, begin); err == nil && string(begin) == guardText {
		return nil
	}
	if _, err := os.Stat(filepath.Join(dir, "wal")); errors.Is(err, fs.ErrNotExist) {
		return errConsulLog
	}
	return errTwoLogs
}

// writeGuard writes the file that keeps Consul from starting without this log. An agent that
// is killed meanwhile leaves no part of it under its name.
func writeGuard(dir string) error {
	path := filepath.Join(dir, consulLog)
	if _, err := os.Stat(path); err == nil {
		return nil // checkConsulLog has read it
	}
	text := append([]byte(guardText), bytes.Repeat([]byte("\n"), guardSize-len(guardText))...)
	return durable.WriteFile(path, text, 0o666)
}
