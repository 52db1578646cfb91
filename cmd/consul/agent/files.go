package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/spool"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/datadir"
)

// Files in the data directory.
const (
	uiSecretFile = "ui-secret"
	keyringFile  = "serf/local.keyring"
)

// files has the data directory and the PID file of an agent, and the node ID, which is
// stored in the data directory.
type files struct {
	nodeID  string
	dir     *datadir.Dir // nil with -dev
	pidFile string
}

func openFiles(rt *config.Runtime) (*files, error) {
	f := &files{}
	if err := f.open(rt); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *files) open(rt *config.Runtime) (err error) {
	if rt.DataDir == "" {
		f.nodeID, err = datadir.TemporaryNodeID(rt.NodeID)
	} else {
		if f.dir, err = datadir.Open(rt.DataDir); err != nil {
			return err
		}
		f.nodeID, err = f.dir.NodeID(rt.NodeID)
	}
	if err != nil || rt.PidFile == "" {
		return err
	}
	if err := os.WriteFile(rt.PidFile, []byte(strconv.Itoa(os.Getpid())), 0o644); err != nil {
		return fmt.Errorf("cannot write the PID file %s: %w; choose another path with -pid-file", rt.PidFile, errors.Unwrap(err))
	}
	f.pidFile = rt.PidFile
	return nil
}

// replaceNodeID gives the node a new random ID, unless one is configured.
func (f *files) replaceNodeID(configured string) error {
	id, err := datadir.TemporaryNodeID(configured)
	if err == nil {
		f.nodeID, err = f.dir.NodeID(id)
	}
	return err
}

// uiSecret returns the secret of the web interface. Agents with the same gossip key share it, so that users stay logged in
// behind an address of several agents. Others keep one of their own in the data directory.
func (f *files) uiSecret(rt *config.Runtime, log *zap.Logger) []byte {
	switch {
	case rt.UI.Path == "" || !rt.ACL.Enabled && !rt.Inherited().ACLs, rt.Secure && rt.Server: // secure servers derive it from their credentials
		return nil
	case rt.EncryptKey != "" && !rt.Secure: // a secure cluster retires that key, but removed nodes still know it
		return []byte(rt.EncryptKey)
	case f.dir == nil:
		return datadir.NewSecret()
	}
	secret, err := f.dir.Secret(uiSecretFile)
	if err != nil {
		log.Warn("web interface logins will not survive a restart", zap.Error(err))
	}
	return secret
}

// readKeyring returns the gossip keys in a data directory. There is at least one, and the first is the primary key.
func readKeyring(dataDir string) (keys []string, err error) {
	text, err := textfile.ReadCredential(filepath.Join(dataDir, keyringFile))
	if err == nil && (json.Unmarshal(text, &keys) != nil || len(keys) == 0) {
		return nil, errors.New("it is not a JSON list of keys")
	}
	return keys, err
}

// lockedUntilExit keeps the garbage collector from closing the lock file.
var lockedUntilExit atomic.Pointer[datadir.Dir]

// keepLockedAfter leaves the data directory locked until the process has exited, if the agent has failed. An actor may still be writing.
func (f *files) keepLockedAfter(err error) {
	if err == nil {
		return
	}
	lockedUntilExit.Store(f.dir)
	f.dir = nil
}

// close waits only for a limited time, because the disk may hang.
func (f *files) close() {
	var disk spool.Spool
	disk.Do(func() {
		if f.pidFile != "" {
			os.Remove(f.pidFile)
		}
		if f.dir != nil {
			f.dir.Close()
		}
	})
	spool.Flush(&disk)
}
