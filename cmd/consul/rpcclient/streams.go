package rpcclient

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/messages/agentrpc"
)

// Leave makes the agent leave the cluster and stop. It returns nil when the agent has left.
// It calls progress when a step of the leave begins and when it ends; agents of Consul
// report no steps. With force, a server leaves even if the cluster loses its quorum.
func (c *Client) Leave(force bool, progress func(agentrpc.LeaveRecord)) error {
	if err := c.call(agentrpc.LeaveProgress, &agentrpc.LeaveRequest{Force: force}, nil); err != nil {
		if errors.Is(err, ErrUnsupported) {
			return c.fallback(agentrpc.Leave)
		}
		return err
	}
	for {
		var r agentrpc.LeaveRecord
		if err := c.record(&r); err != nil {
			return fmt.Errorf("the agent was leaving: %w", err)
		}
		if r.End {
			return nil
		}
		if progress != nil {
			progress(r)
		}
	}
}

// ErrNoLogFilter is the error for an agent that would ignore a log filter.
var ErrNoLogFilter = errors.New("the agent cannot filter its log, because it runs Consul; upgrade it, or omit -filter")

// Monitor calls line for the recent lines of the agent's log, and then for each new line. It
// returns nil when ctx ends, and an error when the agent ends. level is the lowest level,
// such as "debug". With json, the lines are JSON objects; agents of Consul ignore that.
//
// If line is too slow, the agent drops lines and reports how many. The client cannot be used
// after ctx has ended, since that closes the connection.
// If the agent stops gracefully, the last line is agentrpc.StopNotice.
func (c *Client) Monitor(ctx context.Context, level, filter string, json bool, line func(string)) error {
	stop := context.AfterFunc(ctx, func() { _ = c.conn.Close() })
	defer stop()
	if filter != "" {
		level = agentrpc.FilteredLevel + level
	}
	err := c.call(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: level, Filter: filter, JSON: json, ReportStop: true}, nil)
	if filter != "" && errors.Is(err, RemoteError(agentrpc.UnknownLogLevel+strings.ToUpper(level))) {
		return ErrNoLogFilter
	}
	return c.readLines(ctx, err, line)
}

// Trace calls line for each message that an actor handles, as Monitor does for the log.
func (c *Client) Trace(ctx context.Context, q agentrpc.TraceRequest, line func(string)) error {
	stop := context.AfterFunc(ctx, func() { _ = c.conn.Close() })
	defer stop()
	return c.readLines(ctx, c.call(agentrpc.ActorTrace, &q, nil), line)
}

// readLines reads a stream's lines, unless its request has failed with err.
func (c *Client) readLines(ctx context.Context, err error, line func(string)) error {
	for err == nil {
		var r agentrpc.LogRecord
		if err = c.record(&r); err == nil {
			line(r.Log)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// record reads the next record of a stream.
func (c *Client) record(out any) error {
	remote, err := c.header()
	if err != nil {
		return err
	}
	if remote != nil {
		return remote
	}
	return c.read(out)
}
