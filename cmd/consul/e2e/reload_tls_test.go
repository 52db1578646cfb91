package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// serverTLS returns the first TLS settings of the server, which accepts TLS and does without.
func (r *reloadTest) serverTLS() values {
	r.ours, r.theirs = catest.New(r.t, "ours"), catest.New(r.t, "theirs")
	free := agenttest.Reserve(r.t, "127.0.0.1")
	r.https, r.grpc = fmt.Sprintf("127.0.0.1:%d", free.HTTP), fmt.Sprintf("127.0.0.1:%d", free.Server)
	f := r.ours.Server()
	return values{"ports.https": free.HTTP, "ports.grpc_tls": free.Server, "auto_encrypt.allow_tls": true, "tls.defaults.ca_file": r.ours.File, "tls.defaults.cert_file": f.Cert, "tls.defaults.key_file": f.Key}
}

// farTLS returns the TLS settings of the server of dc2, which accepts no connection without TLS.
func (r *reloadTest) farTLS() values {
	f := r.ours.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc2"})
	return values{
		"tls.defaults.ca_file": r.ours.File, "tls.defaults.cert_file": f.Cert, "tls.defaults.key_file": f.Key,
		"tls.internal_rpc.verify_incoming": true, "tls.internal_rpc.verify_outgoing": true,
	}
}

func (r *reloadTest) tls() (all []reloadCase) {
	rpc := func(conf *tls.Config) (*tls.Conn, error) { return dialTLS(r.server.ServerAddr, "\x03", conf) }
	https := func(conf *tls.Config) (*tls.Conn, error) { return dialTLS(r.https, "", conf) }
	grpc := func(conf *tls.Config) (*tls.Conn, error) {
		conf.NextProtos = []string{"h2"}
		return dialTLS(r.grpc, "", conf)
	}
	all = append(all, r.issuedForGRPC())
	all = append(all, r.tlsSection("tls.defaults.", https)...)
	all = append(all, r.tlsSection("tls.grpc.", grpc)...)
	all = append(all, r.tlsSection("tls.https.", https)...)
	all = append(all, r.tlsSection("tls.internal_rpc.", rpc)...)
	for i, section := range []string{"tls.defaults.", "tls.internal_rpc."} {
		from := loopback(131 + i)
		all = append(all, reloadCase{on: r.server, change: values{section + "verify_outgoing": true}, seen: func() bool {
			status, _ := r.server.request("GET", "/v1/snapshot?dc=dc2", management, "") // on a new connection
			return status == http.StatusOK
		}}, reloadCase{on: r.server, change: values{section + "verify_server_hostname": true}, seen: func() bool {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: agenttest.Patience}
			conn, err := d.Dial("tcp", r.server.ServerAddr)
			check(r.t, err)
			defer conn.Close()
			_, _ = conn.Write([]byte{3})
			_, _ = tls.Client(conn, r.ours.Config(r.ours.Client())).Write([]byte{1}) // raft
			return regexp.MustCompile("closed a raft connection: the client is not a server.*" + regexp.QuoteMeta(from)).MatchString(r.server.Output())
		}})
	}
	return all
}

// issuedForGRPC starts a client agent that has no certificate but the one that the server issues.
func (r *reloadTest) issuedForGRPC() reloadCase {
	port := agenttest.FreePort(r.t)
	a := startReloaded(r.t, agenttest.Options{Name: "issued", Args: []string{"-retry-join", r.server.LANAddr}}, values{
		"acl.enabled": true, "acl.default_policy": "allow", "auto_encrypt.tls": true, "tls.defaults.ca_file": r.ours.File, "ports.grpc_tls": port,
	})
	return reloadCase{on: a, change: values{"tls.grpc.use_auto_cert": true}, seen: func() bool {
		conn, err := dialTLS(fmt.Sprintf("127.0.0.1:%d", port), "", &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}) //nolint:gosec // any certificate will do
		if conn != nil {
			conn.Close()
		}
		return err == nil
	}}
}

// dialTLS opens a connection with TLS 1.2, whose handshake ends when the server has checked the certificate of the client.
func dialTLS(addr, first string, conf *tls.Config) (*tls.Conn, error) {
	conn, err := net.DialTimeout("tcp", addr, agenttest.Patience)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(agenttest.Patience)) // Handshake returns the error
	_, _ = conn.Write([]byte(first))
	conf.MaxVersion = tls.VersionTLS12
	secure := tls.Client(conn, conf)
	return secure, secure.Handshake()
}

// tlsSection returns the cases for what a listener uses of a section.
func (r *reloadTest) tlsSection(section string, dial func(*tls.Config) (*tls.Conn, error)) []reloadCase {
	s, next, theirs := r.server, r.ours.Server(), r.theirs.Client()
	text, err := os.ReadFile(next.Cert)
	check(r.t, err)
	block, _ := pem.Decode(text)
	both := filepath.Join(r.t.TempDir(), "both.pem")
	catest.Copy(r.t, both, r.ours.File, r.theirs.File)
	// connects returns a condition about connections with a certificate.
	connects := func(f catest.Files, as func(tls.ConnectionState, error) bool) func() bool {
		return func() bool {
			conn, err := dial(r.ours.Config(f))
			if conn == nil {
				return false
			}
			defer conn.Close()
			return as(conn.ConnectionState(), err)
		}
	}
	works := func(_ tls.ConnectionState, err error) bool { return err == nil }
	fails := func(_ tls.ConnectionState, err error) bool { return err != nil }
	const suite = tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
	strict := values{section + "verify_incoming": true}
	return []reloadCase{
		{on: s, change: values{section + "cert_file": next.Cert, section + "key_file": next.Key}, seen: connects(catest.Files{}, func(state tls.ConnectionState, err error) bool {
			return err == nil && bytes.Equal(state.PeerCertificates[0].Raw, block.Bytes)
		})},
		{on: s, change: values{section + "ca_file": both}, seen: connects(theirs, works), with: strict},
		{on: s, change: values{section + "ca_path": filepath.Dir(both), section + "ca_file": ""}, seen: connects(theirs, works), with: strict},
		{on: s, change: values{section + "tls_min_version": "TLSv1_3"}, seen: connects(catest.Files{}, fails)},
		{on: s, change: values{section + "tls_cipher_suites": tls.CipherSuiteName(suite)}, seen: connects(catest.Files{}, func(state tls.ConnectionState, _ error) bool { return state.CipherSuite == suite })},
		{on: s, change: values{section + "tls_ecdh_curves": "P-256"}, seen: connects(catest.Files{}, func(state tls.ConnectionState, _ error) bool { return state.CurveID == tls.CurveP256 })},
		{on: s, change: strict, seen: connects(catest.Files{}, fails)},
	}
}
