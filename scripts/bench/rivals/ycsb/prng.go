// The generator of src/base/prng.ts: xoshiro128**, seeded through splitmix32.

package main

import (
	"encoding/binary"
	"math/bits"
)

type prng struct{ a, b, c, d uint32 }

func newPrng(seed uint64) *prng {
	state := uint32(seed) ^ uint32(seed>>32)
	next := func() uint32 {
		state += 0x9e3779b9
		z := state
		z = (z ^ (z >> 16)) * 0x21f0aaad
		z = (z ^ (z >> 15)) * 0x735a2d97
		return z ^ (z >> 15)
	}
	p := &prng{}
	p.a = next()
	p.b = next()
	p.c = next()
	p.d = next() | 1
	return p
}

func (p *prng) u32() uint32 {
	result := bits.RotateLeft32(p.b*5, 7) * 9
	t := p.b << 9
	p.c ^= p.a
	p.d ^= p.b
	p.b ^= p.c
	p.a ^= p.d
	p.c ^= t
	p.d = bits.RotateLeft32(p.d, 11)
	return result
}

// below returns a uniform number in [0, bound).
func (p *prng) below(bound int) int {
	return int(p.fraction() * float64(bound))
}

// fraction returns a uniform number in [0, 1) with 32 random bits.
func (p *prng) fraction() float64 {
	return float64(p.u32()) / (1 << 32)
}

// fraction53 returns a uniform number in [0, 1) with 53 random bits.
func (p *prng) fraction53() float64 {
	high := p.u32() >> 5
	low := p.u32() >> 6
	return (float64(high)*(1<<26) + float64(low)) / (1 << 53)
}

func (p *prng) fill(target []byte) {
	i := 0
	for ; i+4 <= len(target); i += 4 {
		binary.LittleEndian.PutUint32(target[i:], p.u32())
	}
	for ; i < len(target); i++ {
		target[i] = byte(p.u32())
	}
}
