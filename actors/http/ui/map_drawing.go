package ui

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/actors/http/ui/layered"
)

// The drawing's measures, in pixels. Heights are fixed. Widths are minimums, which the browser stretches to fill the window.
const (
	maxColumns     = 8
	minHeight      = 500
	maxRoomy       = 30 // up to this many boxes, each has a second line with its rate
	maxRoomyHeight = 680
	compactBox     = 26
	roomyBox       = 44
	maxBoxWidth    = 280
	minColumnGap   = 26
	maxColumnGap   = 72
	mapMargin      = 14
	exitPadding    = 4 // between the boxes in a terminating gateway's frame
	tipLength      = 6
)

// mapDrawing is the geometry of the map.
type mapDrawing struct {
	Width, Height float64
	Columns       int
	Roomy         bool
	Boxes         []*mapBox // column by column, which is the order of the Tab key
	Frames        []mapRect // around each terminating gateway and the services behind it
	Lines         []*mapLine

	lefts, widths []float64 // of each column
}

type mapRect struct{ X, Y, Width, Height float64 }

type mapBox struct {
	Node *mapNode
	mapRect
	column int
}

// mapLine is an edge as SVG paths. A broken one has a symbol at MarkX and MarkY, so that colour is not the only difference.
type mapLine struct {
	*mapEdge
	Path, Tip    string
	MarkX, MarkY float64

	from, to *mapBox
	heights  []float64 // at the caller, in each column between, and at the callee
}

// Percent converts a horizontal measure for elements that must not be distorted when the drawing is stretched.
func (d *mapDrawing) Percent(x float64) string { return fmt.Sprintf("%.2f%%", 100*x/d.Width) }

// drawMap lays out edges that are sorted by name. Figures and health do not affect any position.
func drawMap(edges []*mapEdge) *mapDrawing {
	nodes := endsOf(edges)
	if len(nodes) <= maxRoomy {
		if d := drawBoxes(nodes, edges, roomyBox); d.Height <= maxRoomyHeight {
			return d
		}
	}
	return drawBoxes(nodes, edges, compactBox)
}

// drawBoxes draws the map with boxes of one height.
func drawBoxes(nodes []*mapNode, edges []*mapEdge, height float64) *mapDrawing {
	d := &mapDrawing{Roomy: height == roomyBox}
	stacks, stackOf, boxOf := stackBoxes(nodes)
	g := layered.Graph{MaxColumns: maxColumns, MinHeight: minHeight}
	for _, stack := range stacks {
		g.Heights = append(g.Heights, float64(len(stack))*(height+exitPadding)-exitPadding)
	}
	for _, e := range edges {
		g.Edges = append(g.Edges, layered.Edge{From: stackOf[e.From], To: stackOf[e.To]})
	}
	layout := layered.Arrange(g)
	for i, stack := range stacks {
		for j, b := range stack {
			b.column, b.Y, b.Height = layout.Nodes[i].Column, mapMargin+layout.Nodes[i].Top+float64(j)*(height+exitPadding), height
		}
		d.Boxes = append(d.Boxes, stack...)
	}
	d.Columns, d.Height = layout.Columns, layout.Height+2*mapMargin
	for i, e := range edges {
		l := &mapLine{mapEdge: e, from: boxOf[e.From], to: boxOf[e.To]}
		l.heights = append(l.heights, l.from.Y+height/2)
		for _, y := range layout.Lanes[i] {
			l.heights = append(l.heights, mapMargin+y)
		}
		l.heights, d.Lines = append(l.heights, l.to.Y+height/2), append(d.Lines, l)
	}
	d.placeColumns()
	for i, stack := range stacks {
		if top := stack[0]; len(stack) > 1 {
			d.sortStack(stack[1:])
			d.Frames = append(d.Frames, mapRect{top.X - exitPadding, top.Y - exitPadding, top.Width + 2*exitPadding, g.Heights[i] + 2*exitPadding})
		}
	}
	d.spreadEnds()
	for _, l := range d.Lines {
		d.trace(l)
	}
	slices.SortStableFunc(d.Lines, func(a, b *mapLine) int { return cmp.Compare(a.State, b.State) }) // the worst on top
	slices.SortFunc(d.Boxes, func(a, b *mapBox) int { return cmp.Or(cmp.Compare(a.column, b.column), cmp.Compare(a.Y, b.Y)) })
	return d
}

// stackBoxes returns the units of the layout: a single box, or a terminating gateway with the services behind it.
func stackBoxes(nodes []*mapNode) (stacks [][]*mapBox, stackOf map[*mapNode]int, boxOf map[*mapNode]*mapBox) {
	stackOf, boxOf = map[*mapNode]int{}, map[*mapNode]*mapBox{}
	for _, n := range nodes {
		top := n
		if n.Exit != nil && !n.isExit() {
			top = n.Exit
		}
		if boxOf[top] == nil {
			boxOf[top], stackOf[top] = &mapBox{Node: top}, len(stacks)
			stacks = append(stacks, []*mapBox{boxOf[top]})
		}
		if i := stackOf[top]; n != top {
			boxOf[n], stackOf[n] = &mapBox{Node: n}, i
			stacks[i] = append(stacks[i], boxOf[n])
		}
	}
	return stacks, stackOf, boxOf
}

// boxWidth returns the width that a box needs for its name. The measures follow map.css.
func (d *mapDrawing) boxWidth(n *mapNode) float64 {
	const boldFactor, noteSize, noteGap, whereWidth = 1.14, 11, 4, 20
	fontSize, padding, least := 12.0, 29.0, 84.0
	if d.Roomy {
		fontSize, padding, least = 13.05, 33, 98 // the rate must also fit
	}
	width := fontSize * textWidth(n.Name)
	if n.Members != nil {
		width = width*boldFactor + noteGap + noteSize*textWidth(n.Figure())
	} else if n.Where != "" {
		width += whereWidth
	}
	return min(max(math.Ceil(padding+width), least), maxBoxWidth)
}

// textWidth estimates a text's width in em. It assumes DejaVu Sans, which is wider than the other common system fonts.
func textWidth(text string) (width float64) {
	for _, c := range text {
		switch {
		case strings.ContainsRune("ijlI.", c):
			width += 0.32
		case strings.ContainsRune("frt-", c):
			width += 0.42
		case strings.ContainsRune("csz_*", c):
			width += 0.56
		case strings.ContainsRune("mMW", c), c > unicode.MaxLatin1:
			width++
		case c == 'w', unicode.IsUpper(c):
			width += 0.82
		default:
			width += 0.64
		}
	}
	return width
}

// placeColumns makes each column as wide as its longest name needs, and each gap as wide as the slopes of its lines need.
func (d *mapDrawing) placeColumns() {
	d.widths = make([]float64, d.Columns)
	for _, b := range d.Boxes {
		d.widths[b.column] = max(d.widths[b.column], d.boxWidth(b.Node))
	}
	climbs := make([]float64, d.Columns) // the total height that lines cover to the right of each column
	for _, l := range d.Lines {
		step := cmp.Compare(l.to.column, l.from.column)
		for i, y := range l.heights[1:] {
			climbs[l.from.column+i*step+min(step, 0)] += math.Abs(y - l.heights[i])
		}
	}
	d.Width = mapMargin
	for c, width := range d.widths {
		gap := min(minColumnGap+0.8*math.Sqrt(climbs[c]), maxColumnGap)
		if c == d.Columns-1 && !slices.ContainsFunc(d.Lines, func(l *mapLine) bool { return l.from.column == c && l.to.column == c }) {
			gap = mapMargin
		}
		d.lefts, d.Width = append(d.lefts, math.Round(d.Width)), math.Round(d.Width)+width+gap
	}
	for _, b := range d.Boxes {
		b.X, b.Width = d.lefts[b.column], d.widths[b.column]
	}
}

// sortStack orders the services behind a gateway by the height from which their first line arrives.
func (d *mapDrawing) sortStack(boxes []*mapBox) {
	arrival, tops := map[*mapBox]float64{}, make([]float64, len(boxes))
	for _, l := range slices.Backward(d.Lines) {
		arrival[l.to] = l.heights[len(l.heights)-2]
	}
	for i, b := range boxes {
		tops[i] = b.Y
	}
	slices.SortStableFunc(boxes, func(a, b *mapBox) int { return cmp.Compare(arrival[a], arrival[b]) })
	for i, b := range boxes {
		b.Y = tops[i]
	}
}

// sides returns the sides on which the line leaves and enters boxes: 1 for right, -1 for left.
func (l *mapLine) sides() (out, in float64) {
	if l.from.column == l.to.column {
		return 1, 1
	}
	out = float64(cmp.Compare(l.to.column, l.from.column))
	return out, -out
}

// spreadEnds distributes the lines over the side of each box, in the order of their directions.
func (d *mapDrawing) spreadEnds() {
	const maxDistance, inset = 7, 5
	type side struct {
		box  *mapBox
		sign float64
	}
	type end struct {
		height  *float64
		towards float64
	}
	ends := map[side][]end{}
	for _, l := range d.Lines {
		out, in := l.sides()
		last := len(l.heights) - 1
		ends[side{l.from, out}] = append(ends[side{l.from, out}], end{&l.heights[0], l.heights[1]})
		ends[side{l.to, in}] = append(ends[side{l.to, in}], end{&l.heights[last], l.heights[last-1]})
	}
	for s, all := range ends {
		slices.SortStableFunc(all, func(a, b end) int { return cmp.Compare(a.towards, b.towards) })
		distance := min(maxDistance, (s.box.Height-2*inset)/float64(max(1, len(all)-1)))
		for i, e := range all {
			*e.height = s.box.Y + s.box.Height/2 + distance*(float64(i)-float64(len(all)-1)/2)
		}
	}
}

// trace sets a line's paths: a curve across each gap, and a straight part across each column.
func (d *mapDrawing) trace(l *mapLine) {
	out, in := l.sides()
	sideOf := func(column int, sign float64) float64 { return d.lefts[column] + d.widths[column]*(1+sign)/2 }
	var path strings.Builder
	column, last := l.from.column, len(l.heights)-1
	x, y := sideOf(column, out), l.heights[0]
	fmt.Fprintf(&path, "M%.0f %.1f", x, y)
	for i := 1; i <= last; i++ {
		column += cmp.Compare(l.to.column, column)
		nextX, nextY := sideOf(column, in), l.heights[i]
		if i == last {
			nextX += in * tipLength
		}
		reach := math.Abs(nextX-x) * 0.45
		if out == in {
			reach = minColumnGap
		}
		fmt.Fprintf(&path, "C%.0f %.1f %.0f %.1f %.0f %.1f", x+out*reach, y, nextX+in*reach, nextY, nextX, nextY)
		if i == 1 {
			l.MarkX, l.MarkY = (x+nextX)/2+(out+in)*reach*3/8, (y+nextY)/2 // the middle of the curve
		}
		if x, y = nextX, nextY; i < last {
			x = sideOf(column, out)
			fmt.Fprintf(&path, "H%.0f", x)
		}
	}
	half := 2.4 + l.Load.Width()/2
	l.Path, l.Tip = path.String(), fmt.Sprintf("M%.0f %.1fv%.1fl%.0f %.1fz", x, y-half, 2*half, -in*tipLength, -half)
}
