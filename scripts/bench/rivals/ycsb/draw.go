// The workloads and their operations, as in src/tools/bench/workloads.ts, choosers.ts and draw.ts.

package main

import "math"

// The kinds of operations, in the order in which a random fraction selects them.
const (
	opRead = iota
	opUpdate
	opScan
	opReadModifyWrite
	opInsert
	opKinds
)

const (
	scanLengthMax = 100
	// YCSB's scrambled zipfian draws from this many items, whatever the number of records.
	scrambledItems = 1e10
)

// theta is a variable, because Go would evaluate expressions of a constant exactly instead of rounding them as JavaScript does.
var theta = 0.99

type shares [opKinds]float64

type workload struct {
	name string
	mix  shares
	// isLatest is true if the drawn numbers are distances back from the newest record.
	isLatest bool
}

var loadWorkload = workload{name: "load", mix: shares{opInsert: 1}}

var workloads = map[rune]workload{
	'A': {name: "A", mix: shares{opRead: .5, opUpdate: .5}},
	'B': {name: "B", mix: shares{opRead: .95, opUpdate: .05}},
	'C': {name: "C", mix: shares{opRead: 1}},
	'D': {name: "D", mix: shares{opRead: .95, opInsert: .05}, isLatest: true},
	'E': {name: "E", mix: shares{opScan: .95, opInsert: .05}},
	'F': {name: "F", mix: shares{opRead: .5, opReadModifyWrite: .5}},
}

type operation struct {
	record     uint32
	kind       uint8
	scanLength uint8
}

func (w workload) ownSeed() uint64 {
	mixed := uint32(seed)
	for _, c := range []byte(w.name) {
		mixed = mixed*31 + uint32(c)
	}
	return uint64(mixed)
}

// drawKinds returns the kind of each operation, and the number of inserts among them.
func drawKinds(w workload) ([]uint8, int) {
	random := newPrng(w.ownSeed())
	kinds := make([]uint8, *operations)
	inserts := 0
	for i := range kinds {
		rest := random.fraction()
		for kind, share := range w.mix {
			if share == 0 {
				continue
			}
			kinds[i] = uint8(kind)
			rest -= share
			if rest < 0 {
				break
			}
		}
		if kinds[i] == opInsert {
			inserts++
		}
	}
	return kinds, inserts
}

// drawStreams returns the operations of each client, for a database that has `present` records.
func drawStreams(w workload, present int) [][]operation {
	kinds, inserts := drawKinds(w)
	items := float64(scrambledItems)
	if w.isLatest {
		items = float64(present)
	}
	chooser := newZipfian(items)
	random := newPrng(w.ownSeed() + 1)
	streams := make([][]operation, *clients)
	for i, kind := range kinds {
		op := operation{kind: kind}
		if kind != opInsert {
			rank := chooser.next(random)
			if !w.isLatest {
				rank = recordHash(rank) % uint64(present+inserts)
			}
			op.record = uint32(rank)
		}
		if kind == opScan {
			op.scanLength = uint8(1 + random.below(scanLengthMax))
		}
		client := i % len(streams)
		streams[client] = append(streams[client], op)
	}
	return streams
}

func loadStreams() [][]operation {
	streams := make([][]operation, *clients)
	for i := 0; i < *records; i++ {
		client := i % len(streams)
		streams[client] = append(streams[client], operation{kind: opInsert})
	}
	return streams
}

// zeta sums the first 1,000 terms, and approximates the others with the Euler-Maclaurin formula.
func zeta(items float64) float64 {
	direct := math.Min(items, 1000)
	sum := 0.0
	for i := 1.0; i <= direct; i++ {
		sum += math.Pow(i, -theta)
	}
	if items <= direct {
		return sum
	}
	power := 1 - theta
	integral := (math.Pow(items, power) - math.Pow(direct, power)) / power
	ends := (math.Pow(items, -theta) - math.Pow(direct, -theta)) / 2
	slopes := (theta / 12) * (math.Pow(direct, -theta-1) - math.Pow(items, -theta-1))
	return sum + integral + ends + slopes
}

type zipfian struct{ items, zeta, eta, second float64 }

func newZipfian(items float64) *zipfian {
	z := &zipfian{items: items, zeta: zeta(items), second: 1 + math.Pow(0.5, theta)}
	z.eta = (1 - math.Pow(2/items, 1-theta)) / (1 - z.second/z.zeta)
	return z
}

func (z *zipfian) next(random *prng) uint64 {
	u := random.fraction53()
	if u*z.zeta < 1 {
		return 0
	}
	if u*z.zeta < z.second {
		return 1
	}
	rank := math.Floor(z.items * math.Pow(z.eta*u-z.eta+1, 1/(1-theta)))
	return uint64(math.Min(rank, z.items-1))
}
