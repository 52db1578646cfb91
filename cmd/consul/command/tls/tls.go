package tls

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newTLSCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "tls",
		Summary: "Create a CA and TLS certificates for agents",
		About: `
Creates a certificate authority (CA) for a cluster, and certificates for its
servers, client agents and API clients. No agent is required.`,
		Example: `
$ consul tls ca create
$ consul tls cert create -server`,
	})
}

func newTLSCACommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "tls ca",
		Summary: "Create a CA",
		About:   "Creates a cluster's certificate authority (CA).",
		Example: "$ consul tls ca create",
	})
}

func newTLSCertCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "tls cert",
		Summary: "Create certificates",
		About:   "Creates certificates that are signed by a cluster's CA.",
		Example: "$ consul tls cert create -client",
	})
}

// The permissions of new files. Only the owner can read a key.
const (
	certMode fs.FileMode = 0o644
	keyMode  fs.FileMode = 0o600
)

// saveNew writes a file that must not exist yet.
func saveNew(path string, text []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists.", path) // Consul's text
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close(), durable.SyncDir(filepath.Dir(path))); err != nil {
		_ = os.Remove(path) // an incomplete file would make the next attempt fail
	}
	return err
}

// savePair writes a certificate and its key to new files. On error it leaves neither.
func savePair(certFile string, cert []byte, keyFile string, key []byte) error {
	if err := saveNew(certFile, cert, certMode); err != nil {
		return err
	}
	if err := saveNew(keyFile, key, keyMode); err != nil {
		_ = os.Remove(certFile)
		return err
	}
	return nil
}

// exists reports whether path exists, as a file or anything else.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
