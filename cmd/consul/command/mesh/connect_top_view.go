package mesh

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// unlimited is the width and height of output that does not go to a screen.
	unlimited = math.MaxInt
	// minNameWidth is the width below which service names are not shortened.
	minNameWidth = 12

	filteredNote = "ACLs may hide some services from this token."
)

// The columns of the table.
const (
	columnCaller = iota
	columnCallee
	columnRate
	columnErrors
	columnDenied
	columnP50
	columnP95
	columnP99
	columnSent
	columnReceived
	columnFailing
	topColumns
)

// topRow holds the cells of a table row. An empty cell does not apply to the pair.
type topRow [topColumns]string

var (
	topHeader = topRow{"Caller", "Callee", "Rate", "Errors", "Denied", "p50", "p95", "p99", "Sent", "Received", "Failing for"}
	// optionalColumns are dropped, in this order, until the table fits the terminal.
	optionalColumns = []int{columnP95, columnFailing, columnSent, columnReceived, columnP50}
)

// topView formats the traffic figures as text.
type topView struct {
	trafficrpc.Traffic
	service, order string
	filtered       bool
	failure        error // why the latest update failed
}

// update reads and sorts the figures. After an error, the view is unchanged.
func (v *topView) update(ctx context.Context, client *trafficClient) error {
	summary, err := client.traffic(ctx)
	if err != nil {
		return err
	}
	v.Traffic, v.filtered = summary, client.filtered
	slices.SortFunc(v.Coverage, func(a, b telemetry.Coverage) int { return cmp.Compare(a.Service, b.Service) })
	slices.SortFunc(v.Pairs, func(a, b telemetry.Pair) int {
		x, y := v.rank(a), v.rank(b)
		return cmp.Or(slices.Compare(y[:], x[:]), cmp.Compare(serviceLabel(a.Caller), serviceLabel(b.Caller)), cmp.Compare(serviceLabel(a.Callee), serviceLabel(b.Callee)))
	})
	return nil
}

// rank returns a pair's sort keys. Higher values come first.
func (v *topView) rank(p telemetry.Pair) [3]float64 {
	f := display.Flow{Figures: p.Figures, Seconds: v.Seconds}
	switch v.order {
	case "name":
		return [3]float64{}
	case "rate":
		return [3]float64{f.PerSecond()}
	case "denied":
		return [3]float64{float64(f.Denied), f.PerSecond()}
	case "latency":
		return [3]float64{f.P99, f.PerSecond()}
	case "bytes":
		return [3]float64{float64(f.BytesSent + f.BytesReceived), f.PerSecond()}
	default:
		return [3]float64{f.ErrorShare(), f.DeniedShare(), f.PerSecond()}
	}
}

func serviceLabel(s telemetry.Service) string {
	label := wire.IntentionSource{Peer: s.Peer, Name: cmp.Or(s.Name, "(unknown)")}.String()
	if s.Datacenter != "" {
		label += " (" + s.Datacenter + ")"
	}
	return label
}

// lines returns the whole output, shortened to fit a screen.
func (v *topView) lines(width, height int) []string {
	window := (time.Duration(math.Round(v.Seconds)) * time.Second).String()
	window = strings.Replace(strings.Replace(window, "m0s", "m", 1), "h0m", "h", 1)
	lines := []string{fmt.Sprintf("Traffic in the last %s (data since %s)", window, shortTime(v.Since)), ""}
	if v.failure != nil {
		lines[1] = cli.Printable("Not updated since " + shortTime(v.Now) + ": " + v.failure.Error())
	}
	notes, rows := v.notes(), v.rows()
	if len(notes) > 0 {
		notes = slices.Insert(notes, 0, "")
	}
	if room := max(height-len(lines)-len(notes)-1, 2); len(rows) > room {
		notes = slices.Insert(notes, 0, fmt.Sprintf("… %d more rows; -once prints all", len(rows)-room+1))
		rows = rows[:room-1]
	}
	lines = slices.Concat(lines, v.table(rows, width), notes)
	for i, line := range lines {
		lines[i] = shorten(line, width)
	}
	return lines[:min(len(lines), height)]
}

func (v *topView) rows() (rows []topRow) {
	coverage := display.NewCoverage(v.Coverage)
	for _, p := range v.Pairs {
		row := v.row(serviceLabel(p.Caller), serviceLabel(p.Callee), p.Figures)
		if row[columnErrors] == "" && !coverage.Measures(p) {
			row[columnRate] = "not measured"
		}
		if !p.FailingSince.IsZero() {
			row[columnFailing] = v.Now.Sub(p.FailingSince).Round(time.Second).String()
		}
		rows = append(rows, row)
		for _, s := range p.Subsets {
			if v.service != "" {
				rows = append(rows, v.row("", "  "+cmp.Or(s.Name, "(no subset)"), s.Figures))
			}
		}
	}
	return rows
}

func (v *topView) row(caller, callee string, figures telemetry.Figures) topRow {
	f := display.Flow{Figures: figures, Seconds: v.Seconds}
	row := topRow{columnCaller: cli.Printable(caller), columnCallee: cli.Printable(callee), columnRate: f.Rate()}
	if f.Idle() {
		return row
	}
	row[columnErrors], row[columnDenied] = display.Percent(f.ErrorShare()), strconv.FormatUint(f.Denied, 10)
	if f.P99 > 0 {
		row[columnP50], row[columnP95], row[columnP99] = display.Latency(f.P50), display.Latency(f.P95), display.Latency(f.P99)
	}
	if f.TCP() {
		row[columnSent], row[columnReceived] = display.Bytes(float64(f.BytesSent)), display.Bytes(float64(f.BytesReceived))
	}
	return row
}

// notes says what the table may lack.
func (v *topView) notes() (notes []string) {
	var unmeasured, partly, fromPrometheus []string
	known := len(v.Pairs)+len(v.Hidden) > 0
	for _, c := range v.Coverage {
		known = known || identity.Equal(c.Service, v.service)
		switch {
		case c.Prometheus:
			fromPrometheus = append(fromPrometheus, c.Service)
		case c.Reporting == 0:
			unmeasured = append(unmeasured, c.Service)
		case c.Reporting < c.Proxies:
			partly = append(partly, fmt.Sprintf("%s (%d of %d proxies)", c.Service, c.Reporting, c.Proxies))
		}
	}
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, cli.Printable(text))
		}
	}
	note(v.service != "" && !known, v.service+" is not measured: it has no registered proxy.")
	note(len(unmeasured) > 0, fmt.Sprintf("Not measured (%d): %s", len(unmeasured), strings.Join(unmeasured, ", ")))
	note(len(partly) > 0, fmt.Sprintf("Partly measured (%d): %s", len(partly), strings.Join(partly, ", ")))
	note(len(fromPrometheus) > 0, fmt.Sprintf("Outbound traffic read from Prometheus (%d): %s", len(fromPrometheus), strings.Join(fromPrometheus, ", ")))
	note(v.PrometheusError != "", "Prometheus could not be read: "+v.PrometheusError)
	note(v.Dropped > 0, fmt.Sprintf("Pairs may be missing: the memory limit was reached (dropped samples: %d).", v.Dropped))
	note(len(v.Hidden) > 0, "Traffic with services that this token cannot read: "+strings.Join(v.hiddenServices(), ", "))
	note(v.filtered, filteredNote)
	return notes
}

// table returns the table, or says why there is none.
func (v *topView) table(rows []topRow, width int) []string {
	switch {
	case len(rows) > 0:
		return fitTable(rows, width)
	case v.filtered || len(v.Hidden) > 0:
		return []string{"This token cannot read both ends of any reported connection."}
	default:
		return []string{"No traffic has been reported."}
	}
}

// hiddenServices returns the services that have hidden traffic, sorted.
func (v *topView) hiddenServices() []string {
	names := slices.Sorted(maps.Keys(v.Hidden))
	for i, name := range names {
		if v.Hidden[name].Failing {
			names[i] += " (failing)"
		}
	}
	return names
}

// fitTable aligns the rows. It omits empty columns. If the table is too wide, it drops optional columns, then shortens names.
func fitTable(rows []topRow, width int) []string {
	var columns []int
	for column := range topColumns {
		if slices.ContainsFunc(rows, func(r topRow) bool { return r[column] != "" }) {
			columns = append(columns, column)
		}
	}
	for optional, nameWidth := optionalColumns, width/3; ; {
		lines := alignColumns(rows, columns, max(nameWidth, minNameWidth))
		switch {
		case nameWidth <= minNameWidth && len(optional) == 0, !slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > width }):
			return lines
		case len(optional) > 0:
			columns = slices.DeleteFunc(columns, func(column int) bool { return column == optional[0] })
			optional = optional[1:]
		default:
			nameWidth--
		}
	}
}

func alignColumns(rows []topRow, columns []int, nameWidth int) []string {
	table := make([][]string, len(rows)+1)
	for i, row := range append([]topRow{topHeader}, rows...) {
		row[columnCaller], row[columnCallee] = shorten(row[columnCaller], nameWidth), shorten(row[columnCallee], nameWidth)
		for _, column := range columns {
			table[i] = append(table[i], row[column])
		}
	}
	return strings.Split(cli.Align(table), "\n")
}

func shorten(text string, width int) string {
	if utf8.RuneCountInString(text) <= width {
		return text
	}
	return string([]rune(text)[:width-1]) + "…"
}
