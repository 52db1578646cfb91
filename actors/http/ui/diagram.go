package ui

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// A diagram consists of boxes in columns, joined by arrows. The boxes are HTML, so they can contain links and fit their text. The arrows
// are an SVG behind them, stretched to the same size. The two line up without a script because all columns have the same width and all
// tracks the same height: see assets/mesh.css.
type diagram struct {
	Columns []*diagramColumn
	Height  int // of the SVG, which is diagramWidth wide
	Lines   []diagramLine

	aligned bool // place boxes near the sources of their arrows
	arrows  []*arrow
	lanes   map[lane]*box
}

// diagramWidth is about the width of a page in pixels, so that the tips of arrows keep their shape.
const diagramWidth = 1000

// diagramColumn is a column of a diagram.
type diagramColumn struct {
	Title string
	Boxes []*box
	Below int // empty tracks at its end
}

// A box takes two tracks of its column. A lane, which lets arrows pass between the boxes, is a box that takes one.
type box struct {
	Key, Class string
	Of         any // what the page's template "box" shows; nil: it is a lane
	Gap        int // empty tracks above it

	column      int
	middle      float64 // in tracks
	left, right []*box  // the connected boxes in the adjacent columns
	linked      bool    // an arrow touches it
}

// arrow leads through boxes in neighbouring columns. All but the first and the last are lanes.
type arrow struct {
	way   []*box
	class string
}

// lane identifies a lane. Arrows of one class to one box share it.
type lane struct {
	column int
	to     *box
	class  string
}

// diagramLine holds an arrow's SVG paths.
type diagramLine struct{ Path, Tip, Class string }

func newDiagram(titles ...string) *diagram {
	d := &diagram{lanes: map[lane]*box{}}
	for _, title := range titles {
		d.Columns = append(d.Columns, &diagramColumn{Title: title})
	}
	return d
}

// add puts a box at the end of a column.
func (d *diagram) add(column int, key, class string, of any) *box {
	b := &box{Key: key, Class: class, Of: of, column: column}
	d.Columns[column].Boxes = append(d.Columns[column].Boxes, b)
	return b
}

// connect adds an arrow. Later ones are drawn over earlier ones.
func (d *diagram) connect(from, to *box, class string) *arrow {
	a, step := &arrow{[]*box{from}, class}, cmp.Compare(to.column, from.column)
	for c := from.column + step; c != to.column; c += step {
		id := lane{c, to, class}
		if d.lanes[id] == nil {
			d.lanes[id] = d.add(c, "", "lane", nil)
		}
		a.way = append(a.way, d.lanes[id])
	}
	a.way = append(a.way, to)
	for i, b := range a.way[1:] {
		l, r := a.way[i], b
		if l.linked, r.linked = true, true; step < 0 {
			l, r = r, l
		}
		if step != 0 {
			l.right, r.left = append(l.right, r), append(r.left, l)
		}
	}
	d.arrows = append(d.arrows, a)
	return a
}

// untangle sorts the boxes to reduce crossings. fixed is the number of leading columns to skip. Boxes without arrows come last.
func (d *diagram) untangle(fixed int) {
	for range 2 {
		for _, c := range slices.Backward(d.Columns[fixed:]) {
			d.order(c, func(b *box) []*box { return b.right })
		}
		for _, c := range d.Columns[fixed:] {
			d.order(c, func(b *box) []*box { return b.left })
		}
	}
	d.aligned = true
}

// order sorts a column's boxes by the mean vertical position of their neighbours.
func (d *diagram) order(c *diagramColumn, neighbours func(*box) []*box) {
	d.place()
	wanted := make(map[*box]float64, len(c.Boxes))
	for _, b := range c.Boxes {
		if wanted[b] = math.Inf(1); b.linked {
			wanted[b] = b.among(neighbours(b))
		}
	}
	slices.SortStableFunc(c.Boxes, func(a, b *box) int { return cmp.Compare(wanted[a], wanted[b]) })
}

// among returns the mean vertical position of others, or b's own position if others is empty.
func (b *box) among(others []*box) float64 {
	if len(others) == 0 {
		return b.middle
	}
	sum := 0.0
	for _, other := range others {
		sum += other.middle
	}
	return sum / float64(len(others))
}

// Is reports that the box has a class.
func (b *box) Is(class string) bool { return slices.Contains(strings.Fields(b.Class), class) }

func (b *box) tracks() int {
	if b.Of == nil {
		return 1
	}
	return 2
}

// place sets each box's vertical position, and returns the number of tracks.
func (d *diagram) place() (tracks int) {
	for _, c := range d.Columns {
		tracks = max(tracks, c.used())
	}
	for _, c := range d.Columns {
		free := tracks - c.used()
		shifts := slices.Repeat([]int{free / 2}, len(c.Boxes))
		c.shift(shifts, free)
		if d.aligned {
			c.shift(c.towardsArrows(free), free)
		}
	}
	return tracks
}

func (c *diagramColumn) used() (tracks int) {
	for _, b := range c.Boxes {
		tracks += b.tracks()
	}
	return tracks
}

// shift positions the boxes. shifts[i] is the number of free tracks above box i.
func (c *diagramColumn) shift(shifts []int, free int) {
	used, shift := 0, 0
	for i, b := range c.Boxes {
		b.Gap, shift = shifts[i]-shift, shifts[i]
		b.middle = float64(used+shift) + float64(b.tracks())/2
		used += b.tracks()
	}
	c.Below = free - shift
}

// towardsArrows returns the shifts that bring the boxes closest to the sources of their arrows. Boxes that would overlap move as a group.
func (c *diagramColumn) towardsArrows(free int) (shifts []int) {
	type group struct{ sum, size float64 }
	var groups []group
	used := 0
	for _, b := range c.Boxes {
		g := group{b.among(b.left) - float64(b.tracks())/2 - float64(used), 1}
		for n := len(groups) - 1; n >= 0 && groups[n].sum/groups[n].size > g.sum/g.size; n-- {
			g, groups = group{g.sum + groups[n].sum, g.size + groups[n].size}, groups[:n]
		}
		groups, used = append(groups, g), used+b.tracks()
	}
	for _, g := range groups {
		shifts = append(shifts, slices.Repeat([]int{min(max(0, int(math.Round(g.sum/g.size))), free)}, int(g.size))...)
	}
	return shifts
}

// draw computes the arrows' paths. Call it last.
func (d *diagram) draw() *diagram {
	n := float64(len(d.Columns))
	s := scale{gap: 80, track: 36} // the gaps are those of assets/mesh.css; tracks have about this height
	if n > 3 {
		s.gap = 50
	}
	s.width = (diagramWidth - (n-1)*s.gap) / n
	d.Height = max(1, d.place()) * int(s.track)
	for _, a := range d.arrows {
		d.Lines = append(d.Lines, s.line(a))
	}
	return d
}

// scale holds a diagram's dimensions, in SVG units.
type scale struct{ width, gap, track float64 }

// edge returns the middle of the left (-1) or the right (1) side of a box.
func (s scale) edge(b *box, side float64) (x, y float64) {
	return float64(b.column)*(s.width+s.gap) + s.width*(1+side)/2, b.middle * s.track
}

// line returns an arrow's paths. An arrow within one column is drawn as an arc beside the column.
func (s scale) line(a *arrow) diagramLine {
	const tip = 7
	from, to := a.way[0], a.way[len(a.way)-1]
	out := float64(cmp.Compare(to.column, from.column)) // the side on which it leaves boxes
	in, reach := -out, s.gap/2
	if out == 0 {
		if out, reach = -1, s.gap*0.6; from.column == 0 {
			out = 1
		}
		in = out
	}
	var path strings.Builder
	x, y := s.edge(from, out)
	fmt.Fprintf(&path, "M%.0f %.1f", x, y)
	for _, b := range a.way[1:] {
		nextX, nextY := s.edge(b, in)
		if b == to {
			nextX += in * tip
		}
		fmt.Fprintf(&path, "C%.0f %.1f %.0f %.1f %.0f %.1f", x+out*reach, y, nextX+in*reach, nextY, nextX, nextY)
		if x, y = nextX, nextY; b != to {
			x, _ = s.edge(b, out)
			fmt.Fprintf(&path, "H%.0f", x)
		}
	}
	return diagramLine{path.String(), fmt.Sprintf("M%.0f %.1fv8l%.0f -4z", x, y-4, -in*tip), a.class}
}
