package health

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/wire"
)

// dockerSocket is the default address of the Docker engine.
const dockerSocket = "unix:///var/run/docker.sock"

// dockerExec returns the probe that runs a program in a container. Its exit code counts
// as that of a script. See https://docs.docker.com/reference/api/engine/#tag/Exec. The
// Docker API cannot kill the program after a timeout. No second one is started while it
// goes on.
func dockerExec(cfg *Config, run *wire.CheckType) probe {
	d, err := newDocker(cmp.Or(cfg.DockerHost, dockerSocket), outputLimit(cfg, run))
	if err != nil {
		return func(context.Context) result { return failing("%s", err) }
	}
	hanging := "" // the program of the last run, if it did not end
	return func(ctx context.Context) result {
		defer d.client.CloseIdleConnections()
		if hanging != "" {
			if state, err := d.inspect(ctx, run.DockerContainerID, hanging); err == nil && !state.ended() {
				return failing("this check's previous command is still running in container %s; stop it there", run.DockerContainerID)
			}
			hanging = ""
		}
		id, err := d.create(ctx, run.DockerContainerID, run.ScriptArgs)
		if err != nil {
			return failing("%s", err)
		}
		out, code, err := d.exec(ctx, run.DockerContainerID, id)
		switch {
		case ctx.Err() != nil:
			hanging = id
			return failing("%s", timeoutOutput(definition.ProbeTimeout(run), out))
		case err != nil:
			return failing("%s", err)
		case code == 0:
			return result{wire.HealthPassing, out}
		case code == 1:
			return result{wire.HealthWarning, out}
		default:
			return result{wire.HealthCritical, out}
		}
	}
}

// docker is a client of the Docker engine.
type docker struct {
	client      *http.Client
	base        string
	outputLimit int // bytes of output to keep
}

func newDocker(host string, limit int) (*docker, error) {
	proto, addr, ok := strings.Cut(host, "://")
	if !ok || addr == "" {
		return nil, fmt.Errorf("unable to parse docker host `%s`", host)
	}
	transport, base := &http.Transport{}, "http://"+addr
	switch proto {
	case "unix":
		base = "http://docker"
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", addr)
		}
	case "tcp", "http":
	default:
		return nil, fmt.Errorf("docker host `%s` is neither unix:// nor tcp://", host)
	}
	return &docker{client: &http.Client{Transport: transport}, base: strings.TrimSuffix(base, "/"), outputLimit: limit}, nil
}

// The pauses between two looks at a program whose output has ended double from the first to
// the second. While there may be more output, the second one applies.
const (
	minDockerPause = 20 * time.Millisecond
	maxDockerPause = time.Second
)

// exec starts a program that was created in a container, waits for its end, and returns its
// output and its exit code. The end of the output does not say that the program has ended,
// and its children may keep the output open after it.
func (d *docker) exec(ctx context.Context, container, id string) (out string, code int, err error) {
	attached, detach := context.WithCancel(ctx)
	defer detach()
	kept, output := &outputTail{limit: d.outputLimit}, make(chan error, 1)
	go func() { output <- d.start(attached, container, id, kept) }()
	closed, pause := false, maxDockerPause
	for {
		select {
		case err := <-output:
			if err != nil {
				return kept.String(), 0, err
			}
			closed, pause = true, minDockerPause
		case <-time.After(pause):
			pause = min(2*pause, maxDockerPause)
		case <-ctx.Done():
		}
		state, err := d.inspect(ctx, container, id)
		if err == nil && !state.ended() {
			continue
		}
		if !closed {
			defer time.AfterFunc(killGrace, detach).Stop()
			<-output // an error says only that the output was not complete
		}
		if err != nil {
			return kept.String(), 0, err
		}
		return kept.String(), *state.ExitCode, nil
	}
}

// start starts a program and writes its output to kept, until all its processes have closed
// it.
func (d *docker) start(ctx context.Context, container, id string, kept *outputTail) error {
	// Without a terminal, as the program was created: with one, Docker drops its standard error.
	status, err := d.call(ctx, &dockerStream{out: kept}, http.MethodPost, "/exec/"+url.PathEscape(id)+"/start", map[string]bool{"Detach": false, "Tty": false})
	switch {
	// Docker may reset the connection after the end of the output.
	case err != nil && (status != http.StatusOK || !errors.Is(err, platform.ErrConnReset)):
		return fmt.Errorf("start exec failed for container %s: %w", container, err)
	case status != http.StatusOK:
		return fmt.Errorf("start exec failed for container %s with status %d: %s", container, status, kept)
	}
	return nil
}

// execState is what Docker knows about a program.
type execState struct {
	Running  bool
	ExitCode *int // nil before the end of the program; Podman has 0 instead
}

func (s execState) ended() bool { return !s.Running && s.ExitCode != nil }

func (d *docker) inspect(ctx context.Context, container, id string) (state execState, err error) {
	answer := &outputTail{limit: dockerAnswer}
	status, err := d.call(ctx, answer, http.MethodGet, "/exec/"+url.PathEscape(id)+"/json", nil)
	switch {
	case err != nil:
		return state, fmt.Errorf("inspect exec failed for container %s: %w", container, err)
	case status != http.StatusOK:
		return state, fmt.Errorf("inspect exec failed for container %s with status %d: %s", container, status, answer)
	}
	if err := json.Unmarshal(answer.kept, &state); err != nil {
		return state, fmt.Errorf("inspect exec response for container %s cannot be parsed: %w", container, err)
	}
	return state, nil
}

func (d *docker) create(ctx context.Context, container string, command []string) (id string, err error) {
	answer := &outputTail{limit: dockerAnswer}
	status, err := d.call(ctx, answer, http.MethodPost, "/containers/"+url.PathEscape(container)+"/exec", struct {
		AttachStdout, AttachStderr bool
		Cmd                        []string
	}{true, true, command})
	switch {
	case err != nil:
		return "", fmt.Errorf("create exec failed for container %s: %w", container, err)
	case status == http.StatusNotFound:
		return "", fmt.Errorf("create exec failed for unknown container %s", container)
	case status == http.StatusConflict:
		return "", fmt.Errorf("create exec failed since container %s is paused or stopped", container)
	case status != http.StatusCreated:
		return "", fmt.Errorf("create exec failed for container %s with status %d: %s", container, status, answer)
	}
	var created struct{ ID string }
	if err := json.Unmarshal(answer.kept, &created); err != nil {
		return "", fmt.Errorf("create exec response for container %s cannot be parsed: %w", container, err)
	}
	return created.ID, nil
}

// dockerStream writes the output of a program without the headers that Docker puts before
// each piece of it. A header has eight bytes: the stream (0 to 3), three zeros, and the
// length. Anything without a header, such as an error message, is written as it is.
type dockerStream struct {
	out    io.Writer
	header []byte // what has arrived of a header
	left   uint32 // bytes until the next header
	plain  bool   // there are no headers
}

const dockerHeader = 8

// Write implements io.Writer.
func (s *dockerStream) Write(p []byte) (int, error) {
	n := len(p)
	for len(p) > 0 {
		switch {
		case s.plain:
			_, err := s.out.Write(p)
			return n, err
		case s.left > 0:
			piece := p[:min(uint32(len(p)), s.left)]
			if _, err := s.out.Write(piece); err != nil {
				return 0, err
			}
			s.left -= uint32(len(piece))
			p = p[len(piece):]
		default:
			s.header, p = append(s.header, p[0]), p[1:]
			if i := len(s.header) - 1; i == 0 && s.header[i] > 3 || i > 0 && i < 4 && s.header[i] != 0 {
				s.plain = true
				if _, err := s.out.Write(s.header); err != nil {
					return 0, err
				}
			}
			if len(s.header) == dockerHeader {
				s.left, s.header = binary.BigEndian.Uint32(s.header[4:]), nil
			}
		}
	}
	return n, nil
}

// dockerAnswer limits the answers of the Docker API, other than the output of programs.
const dockerAnswer = 64 << 10

// call sends a request and writes the body of the answer to out.
func (d *docker) call(ctx context.Context, out io.Writer, method, path string, body any) (status int, err error) {
	var in io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return 0, err
		}
		in = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, d.base+path, in)
	if err != nil {
		return 0, err
	}
	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := d.client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(out, resp.Body)
	return resp.StatusCode, err
}
