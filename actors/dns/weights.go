package dns

import (
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/messages/wire"
)

// isWeighted reports whether the instances' weights determine the order of the answers. SRV clients apply the weights themselves.
func (q *query) isWeighted() bool { return q.set.ARecordWeights && q.qtype != dns.TypeSRV }

// instanceWeights returns the weight of each instance, or 1 for each if weights do not apply to the query.
func instanceWeights(q *query, instances []*wire.CheckServiceNode) []uint64 {
	weights := make([]uint64, len(instances))
	for i, inst := range instances {
		weights[i] = 1
		if q.isWeighted() {
			weights[i] = uint64(weight(inst))
		}
	}
	return weights
}

// addWeight adds weights[i] to totals[at], which may be one past the end. Without weights it returns nil.
func addWeight(totals []uint64, at int, weights []uint64, i int) []uint64 {
	if weights == nil {
		return nil
	}
	if at == len(totals) {
		return append(totals, weights[i])
	}
	totals[at] += weights[i]
	return totals
}

// randomIndex returns a random number below n. weights is nil, or holds a weight for each number.
func randomIndex(n int, weights []uint64, intn func(int) int) (index int) {
	if weights == nil {
		return intn(n)
	}
	yieldByWeight(weights, 1, intn, func(i int) bool { index = i; return true })
	return index
}

// yieldByWeight yields count different indexes of weights. Each is drawn from the remaining indexes with a probability proportional to
// its weight. Indexes with weight 0 come last, in random order.
func yieldByWeight(weights []uint64, count int, intn func(int) int, yield func(int) bool) {
	tree := newSumTree(weights)
	for range count {
		tree.refill(weights)
		if !yield(tree.draw(intn)) {
			return
		}
	}
}

// sumTree is a binary tree in which node i is the sum of the nodes 2i and 2i+1. The root is node 1, and the second half holds the
// weights. A draw takes logarithmic time.
type sumTree []uint64

// drawSteps is the range of the random number for one draw. The total weight may exceed an int on 32-bit systems.
const drawSteps = 1 << 30

func newSumTree(weights []uint64) sumTree {
	t := make(sumTree, 2*len(weights))
	copy(t.leaves(), weights)
	t.sum()
	t.refill(weights)
	return t
}

// refill gives the indexes with weight 0 equal chances, once no other index is left.
func (t sumTree) refill(weights []uint64) {
	if t.total() > 0 {
		return
	}
	for i, w := range weights {
		if w == 0 {
			t.leaves()[i] = 1
		}
	}
	t.sum()
}

func (t sumTree) leaves() []uint64 { return t[len(t)/2:] }
func (t sumTree) total() uint64    { return t[1] }

// sum computes the inner nodes from the leaves.
func (t sumTree) sum() {
	for i := len(t)/2 - 1; i > 0; i-- {
		t[i] = t[2*i] + t[2*i+1]
	}
}

// draw picks a leaf by weight, sets its weight to 0, and returns its index. The total must not be 0.
func (t sumTree) draw(intn func(int) int) int {
	index := t.find(intn(drawSteps))
	for i, w := len(t)/2+index, t.leaves()[index]; i > 0; i /= 2 {
		t[i] -= w
	}
	return index
}

// find returns the index of the leaf that a random number below drawSteps selects.
func (t sumTree) find(random int) int {
	at := uint64(float64(t.total()) * float64(random) / drawSteps)
	node := 1
	for node < len(t)/2 {
		if node *= 2; at >= t[node] {
			at -= t[node]
			node++
		}
	}
	return node - len(t)/2
}
