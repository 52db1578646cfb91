package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-uuid"
	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
)

// managementTokenFile is in the first server's data directory.
const managementTokenFile = "secure/management.token"

const (
	// probeTimeout limits how long a first server waits for each address in retry_join.
	probeTimeout = 3 * time.Second
	// networkWait is how long it keeps trying while names do not resolve or hosts are silent. They may also not exist yet.
	networkWait = 30 * time.Second
)

const adoptRemedy = "set secure = true, agent_ca.cert_file and agent_ca.key_file, and keep the gossip key; see docs/guides/adoption.md"

// found gives a server without a join token the keys of a new cluster, or of the cluster that it already belongs to.
func (in *loaded) found(c *enroll.Credentials, w waiter) (err error) {
	rt := in.rt
	c.Datacenter, c.Domain, c.Adopted = rt.Datacenter, rt.Domain, hasRaftState(rt.DataDir)
	var keys []string
	if rt.EncryptKey != "" {
		keys = []string{rt.EncryptKey}
	}
	switch {
	case !rt.Server:
		return errors.New("a secure client agent needs a join token; run `consul join-token create` on a server, " +
			"save the output in a file, and pass it with -join-token-file")
	case c.Adopted:
		if keys, err = adoptedKeys(rt, keys); err != nil {
			return err
		}
		if rt.AgentCA.CertFile == "" || len(keys) == 0 {
			return fmt.Errorf("the data directory %s belongs to a cluster that was created without -secure; use an empty one for a new cluster. "+
				"To adopt a cluster that already has TLS, gossip encryption and ACLs, %s", rt.DataDir, adoptRemedy)
		}
	case !rt.Bootstrap:
		return errors.New("a new secure server needs -bootstrap or a join token; for -bootstrap-expect, run `consul credentials init DIR` once, " +
			"and pass DIR/server.token to every server with -join-token-file. To join a running cluster, get the token from " +
			"`consul join-token create -server`")
	}
	ca, err := readAgentCA(rt.AgentCA)
	if err == nil {
		err = c.Found(ca, keys, time.Now())
	}
	if err != nil {
		return fmt.Errorf("cannot use agent_ca: %w; set cert_file and key_file to a CA's PEM files, as `consul tls ca create` writes them", err)
	}
	if c.Adopted {
		return nil
	}
	return in.checkVacant(c, w)
}

// mayCreate reports whether a server creates a cluster, given the error from its search for one.
func mayCreate(rt *config.Runtime, search error, waited time.Duration) bool {
	return enroll.IsVacant(search) && (rt.BootstrapExpect > 0 || rt.Bootstrap && (!enroll.IsInconclusive(search) || waited >= networkWait))
}

// checkVacant returns an error if retry_join leads to a secure cluster, as it does when the first server has lost its disk.
func (in *loaded) checkVacant(c *enroll.Credentials, w waiter) error {
	probe, started := in.secure.Agent.Direct(c, nil, probeTimeout), time.Now()
	headline := fmt.Sprintf("Searching for a running cluster for up to %v, before creating one", networkWait)
	return w.retry(headline, maxJoinDelay, func(ctx context.Context) (final bool, err error) {
		err = probe(ctx, &credentialrpc.SyncRequest{Server: true}, new(credentialrpc.SyncResponse))
		if mayCreate(in.rt, err, time.Since(started)) {
			return true, nil
		}
		if enroll.IsVacant(err) {
			return false, err
		}
		return true, errors.New("retry_join names a server of a running secure cluster, so this server does not create a second cluster. " +
			"To join, run `consul join-token create -server` there, and pass the output with -join-token-file. " +
			"To create a separate cluster, remove those servers from retry_join")
	})
}

// hasRaftState reports whether a server has run in the data directory. An empty raft directory may be a mount point.
func hasRaftState(dataDir string) bool {
	return slices.ContainsFunc([]string{"wal", "snapshots", "raft.db"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, "raft", name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// adoptedKeys returns the gossip keys that the server has used so far: its keyring, or else the configured key.
func adoptedKeys(rt *config.Runtime, configured []string) ([]string, error) {
	keys, err := readKeyring(rt.DataDir)
	if rt.DisableKeyringFile || errors.Is(err, fs.ErrNotExist) {
		return configured, nil
	}
	for _, text := range keys {
		if key, failed := base64.StdEncoding.DecodeString(text); failed != nil || memberlist.ValidateKey(key) != nil {
			err = errors.New("it contains an invalid key")
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the keyring %s: %w; restore it from another agent, or remove it and pass the key with -encrypt",
			filepath.Join(rt.DataDir, keyringFile), err)
	}
	return keys, nil
}

// readAgentCA returns nil if no CA is configured.
func readAgentCA(files config.AgentCA) (ca *agentca.Pair, err error) {
	if files.CertFile == "" {
		return nil, nil
	}
	read := func(path string) ([]byte, error) {
		path, err := config.CredentialPath(path, os.Getenv)
		if err != nil {
			return nil, err
		}
		return textfile.ReadCredential(path)
	}
	ca = new(agentca.Pair)
	if ca.Cert, err = read(files.CertFile); err == nil {
		ca.Key, err = read(files.KeyFile)
	}
	return ca, err
}

// prepareServer signs a certificate for the server's current addresses. If the server creates the cluster, it also provides the
// management token.
func (in *loaded) prepareServer(c *enroll.Credentials) (_ *enroll.Credentials, err error) {
	rt := in.rt
	founding, joins := c.Version == "" && !c.Adopted, rt.JoinTokenFile != "" || len(rt.RetryJoin)+len(rt.LAN.Join) > 0
	if !founding && !hasRaftState(rt.DataDir) && !hasOtherServers(c) && (rt.Bootstrap || !joins) {
		// Servers may have joined since it saved its credentials, and a second log with the same keys would mix with theirs.
		return nil, errors.New("this server has lost its Raft state and knows no other server. If there are others, start it with -retry-join " +
			"and without -bootstrap. Otherwise start a new cluster in an empty data directory, and restore a backup")
	}
	if c.Founding != nil {
		in.secure.ManagementToken = secret.Text(c.Founding.Initial.ManagementToken)
	} else if founding {
		if in.secure.ManagementToken, err = managementToken(filepath.Join(rt.DataDir, managementTokenFile)); err != nil {
			return nil, err
		}
	}
	if c, err = in.secure.Agent.SelfSign(c, time.Now()); err != nil || c.Version != "" {
		return c, err // the credentials actor saves a renewal, so a full disk does not prevent a restart
	}
	return c, c.Save(rt.DataDir)
}

// managementToken returns the token in a file, which it creates unless an earlier start has.
func managementToken(path string) (secret.Text, error) {
	token, err := textfile.ReadToken(path)
	if errors.Is(err, fs.ErrNotExist) {
		token, err = uuid.GenerateUUID()
	} else if _, invalid := uuid.ParseUUID(token); err == nil && invalid != nil {
		err = errors.New("it is not a UUID")
	}
	if err != nil {
		return "", fmt.Errorf("cannot use the management token in %s: %w; remove the file to generate a new one", path, err)
	}
	if err = durable.MkdirAll(filepath.Dir(path), 0o755); err == nil {
		err = durable.WriteFile(path, []byte(token+"\n"), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("cannot save the management token: %w; %s", err, durable.Remedy(err))
	}
	return secret.Text(token), nil
}
