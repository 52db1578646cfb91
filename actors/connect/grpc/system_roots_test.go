package grpc

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestSystemRootsHoldOnlyCertificates(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	root, dir := block("CERTIFICATE", server.Certificate().Raw), t.TempDir()
	file := filepath.Join(dir, "bundle.pem")
	t.Setenv("SSL_CERT_FILE", file)
	t.Setenv("SSL_CERT_DIR", dir)
	if got := readSystemRoots(); got != "" {
		t.Errorf("without files, got %s", got)
	}
	if err := os.WriteFile(file, []byte("# \xff\n"+block("PRIVATE KEY", []byte("key"))+block("CERTIFICATE", []byte("invalid"))+root), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := readSystemRoots(); got != root {
		t.Errorf("got %s, want the certificate once", got)
	}
}
