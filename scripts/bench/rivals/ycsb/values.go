// Keys and values, as in src/tools/bench/keys.ts and values.ts. All are made before the timing starts.

package main

import (
	"encoding/binary"
	"fmt"
)

const (
	keyBytes = 23
	// A value of at least this size starts with its record number and a counter.
	stampBytes = 8
)

// jsonTemplate is one record. '~' stands for a word, '#' for a decimal digit, and '%' for a hexadecimal digit.
const jsonTemplate = `{"package":"~-~","version":"#.##.#-#","architecture":"amd64","maintainer":"~ ~","installedSize":####,` +
	`"depends":["~","~","~"],"description":"~ ~ ~ ~ ~ ~ ~ ~","priority":"optional","checksum":"%%%%%%%%%%%%%%%%%%%%%%%%"}` + "\n"

const (
	vocabularyWords = 256
	digits          = "0123456789abcdef"
)

// recordHash is YCSB's hash of a record number: the absolute value of its FNV-1a-64.
func recordHash(record uint64) uint64 {
	hash := uint64(0xcbf29ce484222325)
	for i := 0; i < 8; i++ {
		hash = (hash ^ (record & 0xff)) * 0x100000001b3
		record >>= 8
	}
	if int64(hash) < 0 {
		hash = -hash
	}
	return hash
}

// keyTable holds all keys in one allocation, which the garbage collector need not scan.
type keyTable []byte

func makeKeys(count int) keyTable {
	keys := make([]byte, 0, count*keyBytes)
	for i := 0; i < count; i++ {
		keys = fmt.Appendf(keys, "user%019d", recordHash(uint64(i)))
	}
	return keyTable(keys)
}

func (t keyTable) at(record int) []byte {
	end := (record + 1) * keyBytes
	return t[end-keyBytes : end : end]
}

// valueRing holds the prepared values of one client.
type valueRing struct {
	values [][]byte
	next   int
	stamp  uint32
}

// take returns the next value, marked as one of the record.
func (r *valueRing) take(record int) []byte {
	value := r.values[r.next]
	r.next = (r.next + 1) % len(r.values)
	if len(value) >= stampBytes {
		r.stamp++
		binary.LittleEndian.PutUint32(value, uint32(record))
		binary.LittleEndian.PutUint32(value[4:], r.stamp)
	}
	return value
}

func isValueOf(value []byte, record int) bool {
	return len(value) < stampBytes || binary.LittleEndian.Uint32(value) == uint32(record)
}

// makeRings returns one ring per client.
func makeRings() []*valueRing {
	random := newPrng(seed)
	fill := random.fill
	if *valueData == "json" {
		fill = jsonFiller(random)
	}
	perRing := max(4, min(4096, (64<<20) / *valueSize) / *clients)
	rings := make([]*valueRing, *clients)
	for client := range rings {
		ring := &valueRing{stamp: uint32(client) << 24}
		for i := 0; i < perRing; i++ {
			value := make([]byte, *valueSize)
			fill(value)
			ring.values = append(ring.values, value)
		}
		rings[client] = ring
	}
	return rings
}

// jsonFiller returns a function that fills a value with new records. The last record is cut off.
func jsonFiller(random *prng) func([]byte) {
	words := make([][]byte, vocabularyWords)
	for i := range words {
		words[i] = make([]byte, 3+random.below(8))
		for j := range words[i] {
			words[i][j] = byte('a' + random.below(26))
		}
	}
	return func(value []byte) {
		for at := 0; at < len(value); {
			at += copy(value[at:], jsonRecord(random, words))
		}
	}
}

func jsonRecord(random *prng, words [][]byte) []byte {
	var record []byte
	for _, c := range []byte(jsonTemplate) {
		switch c {
		case '~':
			// The nested draw makes the first words of the vocabulary the most frequent ones.
			record = append(record, words[random.below(1+random.below(vocabularyWords))]...)
		case '#':
			record = append(record, digits[random.below(10)])
		case '%':
			record = append(record, digits[random.below(16)])
		default:
			record = append(record, c)
		}
	}
	return record
}
