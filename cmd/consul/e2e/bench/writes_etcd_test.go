//go:build bench

package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var etcdBinary = flag.String("etcd", "", "also measure this etcd in TestWrites and TestPrefixWatch")

// startEtcd starts an etcd cluster with default settings. The calls that the tests need are encoded by hand, so that the module
// does not depend on etcd's client.
func startEtcd(t *testing.T, servers int) *cluster {
	var clients, peers, members []string
	for i := range servers {
		clients = append(clients, fmt.Sprint("127.0.0.1:", agenttest.FreePort(t)))
		peers = append(peers, fmt.Sprint("http://127.0.0.1:", agenttest.FreePort(t)))
		members = append(members, fmt.Sprintf("server%d=%s", i, peers[i]))
	}
	c := &cluster{name: "etcd"}
	for i := range servers {
		cmd := exec.Command(*etcdBinary, "--name", fmt.Sprint("server", i), "--data-dir", t.TempDir()+"/data", "--log-level", "fatal",
			"--listen-client-urls", "http://"+clients[i], "--advertise-client-urls", "http://"+clients[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i], "--initial-cluster", strings.Join(members, ","))
		cmd.Stderr = os.Stderr
		check(t, cmd.Start())
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
		c.pids = append(c.pids, cmd.Process.Pid)
	}
	leader := -1
	if !realtime.Poll(50*time.Millisecond, agenttest.Patience, func() bool { leader = slices.IndexFunc(clients, isEtcdLeader); return leader >= 0 }) {
		t.Fatal("etcd elected no leader")
	}
	conn, err := grpc.NewClient(clients[leader], grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	c.put = func(key string, value []byte) error {
		return conn.Invoke(t.Context(), "/etcdserverpb.KV/Put", etcdMessage([]byte(key), value), new(emptypb.Empty))
	}
	c.snapshot = func() error {
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/etcdserverpb.Maintenance/Snapshot")
		if err != nil {
			return err
		}
		for err = stream.SendMsg(new(emptypb.Empty)); err == nil; {
			err = stream.RecvMsg(new(emptypb.Empty))
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	c.watch = watchEtcd(clients[leader])
	return c
}

// etcdMessage returns a message whose fields are numbered from 1.
func etcdMessage(fields ...[]byte) *emptypb.Empty {
	var encoded []byte
	for i, field := range fields {
		encoded = protowire.AppendBytes(protowire.AppendTag(encoded, protowire.Number(i+1), protowire.BytesType), field)
	}
	message := new(emptypb.Empty)
	message.ProtoReflect().SetUnknown(encoded)
	return message
}

func watchEtcd(addr string) prefixWatch {
	return func(ctx context.Context, dial dialFunc, received func()) error {
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
		if err != nil {
			return err
		}
		defer conn.Close()
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/etcdserverpb.Watch/Watch")
		if err != nil {
			return err
		}
		keyRange := etcdMessage([]byte(watchedPrefix), []byte(watchedPrefix+"\xff"))
		err = stream.SendMsg(etcdMessage(keyRange.ProtoReflect().GetUnknown()))
		for created := false; err == nil; created = true {
			err = stream.RecvMsg(new(emptypb.Empty))
			if err == nil && created {
				received()
			}
		}
		return err
	}
}

func isEtcdLeader(addr string) bool {
	resp, err := (&http.Client{Timeout: time.Second}).Get("http://" + addr + "/metrics")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	metrics, _ := io.ReadAll(resp.Body)
	return strings.Contains(string(metrics), "\netcd_server_is_leader 1\n")
}
