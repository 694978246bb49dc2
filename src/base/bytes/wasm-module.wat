;; XXH64 and the LZ4 block format. JavaScript has no 64-bit multiplication and no wide unaligned copy, and both algorithms need them.
;; `npm run build` compiles this file into wasm-module.ts. wasm.ts owns the memory and describes its layout.
;;
;; All addresses and lengths are unsigned 32-bit numbers. The module uses no SIMD, so that it runs on every processor that Node supports.
(module
  (import "host" "memory" (memory 1))

  ;; ---------------------------------------------------------------------------------------------------------------------------------
  ;; XXH64: https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
  ;;
  ;; The seed has 32 bits, and the result is the low 32 bits of the hash, because a 64-bit number cannot pass to JavaScript without an
  ;; allocation. `digest` hashes one range. `begin`, `stripes` and `finish` hash a longer input in pieces.

  (global $PRIME_1 i64 (i64.const 0x9e3779b185ebca87))
  (global $PRIME_2 i64 (i64.const 0xc2b2ae3d27d4eb4f))
  (global $PRIME_3 i64 (i64.const 0x165667b19e3779f9))
  (global $PRIME_4 i64 (i64.const 0x85ebca77c2b2ae63))
  (global $PRIME_5 i64 (i64.const 0x27d4eb2f165667c5))

  ;; The four accumulators between two pieces.
  (global $acc1 (mut i64) (i64.const 0))
  (global $acc2 (mut i64) (i64.const 0))
  (global $acc3 (mut i64) (i64.const 0))
  (global $acc4 (mut i64) (i64.const 0))

  (func $begin (export "begin") (param $seed32 i32)
    (local $seed i64)
    (local.set $seed (i64.extend_i32_u (local.get $seed32)))
    (global.set $acc1 (i64.add (local.get $seed) (i64.add (global.get $PRIME_1) (global.get $PRIME_2))))
    (global.set $acc2 (i64.add (local.get $seed) (global.get $PRIME_2)))
    (global.set $acc3 (local.get $seed))
    (global.set $acc4 (i64.sub (local.get $seed) (global.get $PRIME_1))))

  ;; Consumes a piece whose length is a positive multiple of 32. The rounds are written out, because Node 20 does not inline calls.
  (func $stripes (export "stripes") (param $at i32) (param $length i32)
    (local $end i32) (local $a i64) (local $b i64) (local $c i64) (local $d i64) (local $prime1 i64) (local $prime2 i64)
    (local.set $end (i32.add (local.get $at) (local.get $length)))
    (local.set $prime1 (global.get $PRIME_1))
    (local.set $prime2 (global.get $PRIME_2))
    (local.set $a (global.get $acc1))
    (local.set $b (global.get $acc2))
    (local.set $c (global.get $acc3))
    (local.set $d (global.get $acc4))
    (loop $stripe
      ;; accumulator = rotl(accumulator + lane * PRIME_2, 31) * PRIME_1
      (local.set $a (i64.add (local.get $a) (i64.mul (i64.load offset=0 (local.get $at)) (local.get $prime2))))
      (local.set $a (i64.mul (i64.rotl (local.get $a) (i64.const 31)) (local.get $prime1)))
      (local.set $b (i64.add (local.get $b) (i64.mul (i64.load offset=8 (local.get $at)) (local.get $prime2))))
      (local.set $b (i64.mul (i64.rotl (local.get $b) (i64.const 31)) (local.get $prime1)))
      (local.set $c (i64.add (local.get $c) (i64.mul (i64.load offset=16 (local.get $at)) (local.get $prime2))))
      (local.set $c (i64.mul (i64.rotl (local.get $c) (i64.const 31)) (local.get $prime1)))
      (local.set $d (i64.add (local.get $d) (i64.mul (i64.load offset=24 (local.get $at)) (local.get $prime2))))
      (local.set $d (i64.mul (i64.rotl (local.get $d) (i64.const 31)) (local.get $prime1)))
      (local.set $at (i32.add (local.get $at) (i32.const 32)))
      (br_if $stripe (i32.lt_u (local.get $at) (local.get $end))))
    (global.set $acc1 (local.get $a))
    (global.set $acc2 (local.get $b))
    (global.set $acc3 (local.get $c))
    (global.set $acc4 (local.get $d)))

  ;; The specification's mergeAccumulator.
  (func $merge (param $hash i64) (param $acc i64) (result i64)
    (local.set $acc (i64.mul (i64.rotl (i64.mul (local.get $acc) (global.get $PRIME_2)) (i64.const 31)) (global.get $PRIME_1)))
    (i64.add (i64.mul (i64.xor (local.get $hash) (local.get $acc)) (global.get $PRIME_1)) (global.get $PRIME_4)))

  ;; Consumes the last piece, which may have any length, and returns the hash. $total is the length of all pieces, at least 32.
  (func $finish (export "finish") (param $at i32) (param $length i32) (param $total i32) (result i32)
    (local $striped i32) (local $hash i64)
    (local.set $striped (i32.and (local.get $length) (i32.const -32)))
    (if (local.get $striped) (then (call $stripes (local.get $at) (local.get $striped))))
    (local.set $hash
      (i64.add
        (i64.add (i64.rotl (global.get $acc1) (i64.const 1)) (i64.rotl (global.get $acc2) (i64.const 7)))
        (i64.add (i64.rotl (global.get $acc3) (i64.const 12)) (i64.rotl (global.get $acc4) (i64.const 18)))))
    (local.set $hash (call $merge (local.get $hash) (global.get $acc1)))
    (local.set $hash (call $merge (local.get $hash) (global.get $acc2)))
    (local.set $hash (call $merge (local.get $hash) (global.get $acc3)))
    (local.set $hash (call $merge (local.get $hash) (global.get $acc4)))
    (call $tail
      (i32.add (local.get $at) (local.get $striped))
      (i32.add (local.get $at) (local.get $length))
      (i64.add (local.get $hash) (i64.extend_i32_u (local.get $total)))))

  ;; Consumes the last 0 to 31 bytes, and applies the avalanche.
  (func $tail (param $at i32) (param $end i32) (param $hash i64) (result i32)
    (local $lane i64)
    (block $done
      (loop $eight
        (br_if $done (i32.gt_u (i32.add (local.get $at) (i32.const 8)) (local.get $end)))
        (local.set $lane (i64.mul (i64.load (local.get $at)) (global.get $PRIME_2)))
        (local.set $lane (i64.mul (i64.rotl (local.get $lane) (i64.const 31)) (global.get $PRIME_1)))
        (local.set $hash (i64.rotl (i64.xor (local.get $hash) (local.get $lane)) (i64.const 27)))
        (local.set $hash (i64.add (i64.mul (local.get $hash) (global.get $PRIME_1)) (global.get $PRIME_4)))
        (local.set $at (i32.add (local.get $at) (i32.const 8)))
        (br $eight)))
    (if (i32.le_u (i32.add (local.get $at) (i32.const 4)) (local.get $end))
      (then
        (local.set $lane (i64.mul (i64.load32_u (local.get $at)) (global.get $PRIME_1)))
        (local.set $hash (i64.rotl (i64.xor (local.get $hash) (local.get $lane)) (i64.const 23)))
        (local.set $hash (i64.add (i64.mul (local.get $hash) (global.get $PRIME_2)) (global.get $PRIME_3)))
        (local.set $at (i32.add (local.get $at) (i32.const 4)))))
    (block $done
      (loop $one
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $lane (i64.mul (i64.load8_u (local.get $at)) (global.get $PRIME_5)))
        (local.set $hash (i64.mul (i64.rotl (i64.xor (local.get $hash) (local.get $lane)) (i64.const 11)) (global.get $PRIME_1)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $one)))
    (local.set $hash (i64.mul (i64.xor (local.get $hash) (i64.shr_u (local.get $hash) (i64.const 33))) (global.get $PRIME_2)))
    (local.set $hash (i64.mul (i64.xor (local.get $hash) (i64.shr_u (local.get $hash) (i64.const 29))) (global.get $PRIME_3)))
    (i32.wrap_i64 (i64.xor (local.get $hash) (i64.shr_u (local.get $hash) (i64.const 32)))))

  (func (export "digest") (param $at i32) (param $length i32) (param $seed i32) (result i32)
    (if (i32.ge_u (local.get $length) (i32.const 32))
      (then
        (call $begin (local.get $seed))
        (return (call $finish (local.get $at) (local.get $length) (local.get $length)))))
    (call $tail
      (local.get $at)
      (i32.add (local.get $at) (local.get $length))
      (i64.add (i64.add (i64.extend_i32_u (local.get $seed)) (global.get $PRIME_5)) (i64.extend_i32_u (local.get $length)))))

  ;; ---------------------------------------------------------------------------------------------------------------------------------
  ;; LZ4 blocks: https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md
  ;;
  ;;   sequence = token u8 (literals << 4 | match - 4) | more literal length | literals | match offset u16 | more match length
  ;;
  ;; A length nibble of 15 continues in bytes of 255 until one below 255. The last sequence has only literals. The last 5 bytes of the
  ;; input are literals, and no match begins in the last 12. Neither function reads outside its source or writes outside its target.

  ;; Writes the part of a length that exceeds the nibble's 15, and returns the address after it.
  (func $putLength (param $out i32) (param $rest i32) (result i32)
    (block $done
      (loop $more
        (br_if $done (i32.lt_u (local.get $rest) (i32.const 255)))
        (i32.store8 (local.get $out) (i32.const 255))
        (local.set $out (i32.add (local.get $out) (i32.const 1)))
        (local.set $rest (i32.sub (local.get $rest) (i32.const 255)))
        (br $more)))
    (i32.store8 (local.get $out) (local.get $rest))
    (i32.add (local.get $out) (i32.const 1)))

  ;; The low three bytes of this factor are zero, so a product depends only on five of the eight bytes that are loaded. A hash of five
  ;; bytes finds fewer and longer matches than a hash of four, which makes both encoding and decoding faster.
  (global $HASH_FACTOR i64 (i64.const 0xcf1bbcdcbb000000))

  ;; A greedy encoder with one probe per position, like the reference's fast mode. Returns the length of the block, or 0 if the block
  ;; does not fit into $room bytes. It may give up a few bytes early.
  ;;
  ;; $table is the address of 8,192 u16 slots. A slot holds the low 16 bits of the last position with its hash, so a candidate is never
  ;; more than 65,535 bytes away. The table is cleared first, so that the output depends only on the input.
  ;;
  ;; $fence is an offset in the source. The encoder skips matches that copy from before the fence to after it, so that the bytes after the
  ;; fence can be decoded alone. It gives the fence up once the skipped matches would have saved more than a 64th of the output so far.
  ;; It also does so unless the block is certain to fit, because the caller stores a block uncompressed if it does not.
  (func (export "compress")
    (param $source i32) (param $length i32) (param $target i32) (param $room i32) (param $table i32) (param $fence i32) (result i32)
    (local $at i32)        ;; The next input byte.
    (local $anchor i32)    ;; The first input byte that is not encoded yet.
    (local $end i32)
    (local $out i32)
    (local $limit i32)     ;; The end of the target.
    (local $probes i32)    ;; 16 plus the number of probes since the last match.
    (local $word i32)
    (local $slot i32)
    (local $offset i32)    ;; The distance from a match to its earlier occurrence.
    (local $stop i32)      ;; The end of the match.
    (local $difference i64)
    (local $bytes i64)
    (local $literals i32)
    (local $extra i32)     ;; The length of the match, minus 4.
    (local $token i32)     ;; The address of the sequence's token.
    (local $forgone i32)   ;; The bytes that the matches across the fence would have saved.
    (local $i i32)
    (local.set $fence (i32.add (local.get $source) (local.get $fence)))
    (memory.fill (local.get $table) (i32.const 0) (i32.const 16384))
    (local.set $anchor (local.get $source))
    (local.set $at (i32.add (local.get $source) (i32.const 1)))
    (local.set $end (i32.add (local.get $source) (local.get $length)))
    (local.set $out (local.get $target))
    (local.set $limit (i32.add (local.get $target) (local.get $room)))
    (block $lastLiterals
      (loop $sequence
        ;; Find four bytes that occurred before. The step grows with every 16 misses, so incompressible input is crossed quickly.
        (local.set $probes (i32.const 16))
        (block $found
          (loop $probe
            (br_if $lastLiterals (i32.gt_u (i32.add (local.get $at) (i32.const 12)) (local.get $end)))
            (local.set $word (i32.load (local.get $at)))
            (local.set $slot (i32.wrap_i64 (i64.shr_u (i64.mul (i64.load (local.get $at)) (global.get $HASH_FACTOR)) (i64.const 51))))
            (local.set $slot (i32.add (local.get $table) (i32.shl (local.get $slot) (i32.const 1))))
            (local.set $i (i32.sub (local.get $at) (local.get $source)))
            (local.set $offset (i32.and (i32.sub (local.get $i) (i32.load16_u (local.get $slot))) (i32.const 0xffff)))
            (i32.store16 (local.get $slot) (local.get $i))
            (if (i32.eq (i32.load (i32.sub (local.get $at) (local.get $offset))) (local.get $word))
              (then (br_if $found (local.get $offset))))
            (local.set $at (i32.add (local.get $at) (i32.shr_u (local.get $probes) (i32.const 4))))
            (local.set $probes (i32.add (local.get $probes) (i32.const 1)))
            (br $probe)))

        ;; Extend the match forward, eight bytes at a time, and then byte by byte up to the last five bytes of the input.
        (local.set $stop (i32.add (local.get $at) (i32.const 4)))
        (block $extended
          (loop $eight
            (if (i32.le_u (i32.add (local.get $stop) (i32.const 13)) (local.get $end))
              (then
                (local.set $difference (i64.xor (i64.load (local.get $stop)) (i64.load (i32.sub (local.get $stop) (local.get $offset)))))
                (if (i64.eqz (local.get $difference))
                  (then
                    (local.set $stop (i32.add (local.get $stop) (i32.const 8)))
                    (br $eight)))
                (local.set $stop (i32.add (local.get $stop) (i32.shr_u (i32.wrap_i64 (i64.ctz (local.get $difference))) (i32.const 3))))
                (br $extended))))
          (loop $one
            (br_if $extended (i32.ge_u (i32.add (local.get $stop) (i32.const 5)) (local.get $end)))
            (br_if $extended (i32.ne (i32.load8_u (local.get $stop)) (i32.load8_u (i32.sub (local.get $stop) (local.get $offset)))))
            (local.set $stop (i32.add (local.get $stop) (i32.const 1)))
            (br $one)))

        ;; Extend the match backward over the pending literals.
        (block $extended
          (loop $one
            (br_if $extended (i32.eq (local.get $at) (local.get $anchor)))
            (br_if $extended (i32.eq (i32.sub (local.get $at) (local.get $offset)) (local.get $source)))
            (local.set $i (i32.sub (local.get $at) (i32.const 1)))
            (br_if $extended (i32.ne (i32.load8_u (local.get $i)) (i32.load8_u (i32.sub (local.get $i) (local.get $offset)))))
            (local.set $at (local.get $i))
            (br $one)))

        (if (i32.gt_u (local.get $stop) (local.get $fence))
          (then
            (if (i32.lt_u (i32.sub (local.get $at) (local.get $offset)) (local.get $fence))
              (then
                (local.set $forgone (i32.add (local.get $forgone) (i32.sub (i32.sub (local.get $stop) (local.get $at)) (i32.const 3))))
                ;; At worst, all remaining input becomes literals. $i is the room that they need, with the margins of the checks below.
                (local.set $i (i32.sub (local.get $end) (local.get $anchor)))
                (local.set $i (i32.add (i32.add (local.get $i) (i32.shr_u (local.get $i) (i32.const 7))) (i32.const 16)))
                (if (i32.and
                      (i32.le_u (local.get $forgone) (i32.shr_u (i32.sub (local.get $out) (local.get $target)) (i32.const 6)))
                      (i32.le_u (i32.add (local.get $out) (local.get $i)) (local.get $limit)))
                  (then
                    (local.set $at (local.get $stop))
                    (br $sequence)))
                (local.set $fence (local.get $end))))))

        ;; Besides its literals, the sequence needs at most a token, an offset, and two lengths of (1 + length / 255) bytes. The copy of
        ;; the literals may overshoot by 8 bytes.
        (local.set $literals (i32.sub (local.get $at) (local.get $anchor)))
        (local.set $extra (i32.sub (i32.sub (local.get $stop) (local.get $at)) (i32.const 4)))
        (local.set $i (i32.add (i32.shr_u (i32.add (local.get $literals) (local.get $extra)) (i32.const 7)) (i32.const 11)))
        (if (i32.gt_u (i32.add (i32.add (local.get $out) (local.get $literals)) (local.get $i)) (local.get $limit))
          (then (return (i32.const 0))))

        (local.set $token (local.get $out))
        (local.set $out (i32.add (local.get $out) (i32.const 1)))
        (local.set $word (i32.shl (local.get $literals) (i32.const 4)))
        (if (i32.ge_u (local.get $literals) (i32.const 15))
          (then
            (local.set $word (i32.const 0xf0))
            (local.set $out (call $putLength (local.get $out) (i32.sub (local.get $literals) (i32.const 15))))))
        (local.set $i (i32.const 0))
        (loop $eight
          (i64.store (i32.add (local.get $out) (local.get $i)) (i64.load (i32.add (local.get $anchor) (local.get $i))))
          (local.set $i (i32.add (local.get $i) (i32.const 8)))
          (br_if $eight (i32.lt_u (local.get $i) (local.get $literals))))
        (local.set $out (i32.add (local.get $out) (local.get $literals)))
        (i32.store16 (local.get $out) (local.get $offset))
        (local.set $out (i32.add (local.get $out) (i32.const 2)))
        (if (i32.ge_u (local.get $extra) (i32.const 15))
          (then
            (local.set $out (call $putLength (local.get $out) (i32.sub (local.get $extra) (i32.const 15))))
            (local.set $extra (i32.const 15))))
        (i32.store8 (local.get $token) (i32.or (local.get $word) (local.get $extra)))

        ;; The positions inside the match were skipped. Entering one near its end finds more matches at little cost. Only seven
        ;; bytes may be left from there, so the load begins one byte earlier.
        (local.set $i (i32.sub (local.get $stop) (i32.const 2)))
        (local.set $bytes (i64.shr_u (i64.load (i32.sub (local.get $i) (i32.const 1))) (i64.const 8)))
        (local.set $slot (i32.wrap_i64 (i64.shr_u (i64.mul (local.get $bytes) (global.get $HASH_FACTOR)) (i64.const 51))))
        (i32.store16 (i32.add (local.get $table) (i32.shl (local.get $slot) (i32.const 1))) (i32.sub (local.get $i) (local.get $source)))
        (local.set $at (local.get $stop))
        (local.set $anchor (local.get $stop))
        (br $sequence)))

    (local.set $literals (i32.sub (local.get $end) (local.get $anchor)))
    (local.set $i (i32.add (i32.div_u (local.get $literals) (i32.const 255)) (i32.const 2)))
    (if (i32.gt_u (i32.add (i32.add (local.get $out) (local.get $literals)) (local.get $i)) (local.get $limit))
      (then (return (i32.const 0))))
    (if (i32.ge_u (local.get $literals) (i32.const 15))
      (then
        (i32.store8 (local.get $out) (i32.const 0xf0))
        (local.set $out (call $putLength (i32.add (local.get $out) (i32.const 1)) (i32.sub (local.get $literals) (i32.const 15)))))
      (else
        (i32.store8 (local.get $out) (i32.shl (local.get $literals) (i32.const 4)))
        (local.set $out (i32.add (local.get $out) (i32.const 1)))))
    (memory.copy (local.get $out) (local.get $anchor) (local.get $literals))
    (i32.sub (i32.add (local.get $out) (local.get $literals)) (local.get $target)))

  ;; Returns 1 if the source is a well-formed block of exactly $targetLength bytes, and 0 otherwise. The source may hold any bytes.
  (func (export "decompress") (param $source i32) (param $sourceLength i32) (param $target i32) (param $targetLength i32) (result i32)
    (local $limit i32)
    (local.set $limit (i32.add (local.get $target) (local.get $targetLength)))
    (i32.ne
      (i32.const 0)
      (call $decode
        (local.get $source) (i32.add (local.get $source) (local.get $sourceLength))
        (local.get $target) (local.get $target) (i32.add (local.get $limit) (i32.const 1)) (local.get $limit))))

  ;; Decodes a part of a block. $sourceLength and $targetLength must be below 65,536. A position names the start of a sequence, and is
  ;; (offset in the target << 16) | offset in the source. The function decodes from the position $from until the target has $enough bytes
  ;; or is complete. It returns the position that it has reached, or 0 for a malformed block. It may overwrite the rest of the target.
  (func (export "decompressPart")
    (param $source i32) (param $sourceLength i32) (param $target i32) (param $targetLength i32) (param $from i32) (param $enough i32)
    (result i32)
    (local $at i32)
    (local.set $at
      (call $decode
        (i32.add (local.get $source) (i32.and (local.get $from) (i32.const 0xffff)))
        (i32.add (local.get $source) (local.get $sourceLength))
        (local.get $target)
        (i32.add (local.get $target) (i32.shr_u (local.get $from) (i32.const 16)))
        (i32.add (local.get $target) (local.get $enough))
        (i32.add (local.get $target) (local.get $targetLength))))
    (if (i32.eqz (local.get $at)) (then (return (i32.const 0))))
    (i32.or (i32.shl (i32.sub (global.get $reached) (local.get $target)) (i32.const 16)) (i32.sub (local.get $at) (local.get $source))))

  ;; The end of the output of the last $decode.
  (global $reached (mut i32) (i32.const 0))

  ;; Decodes the sequences in [$at, $end) to [$out, $limit). Matches may refer back to $target. It decodes at least one sequence, and stops
  ;; early once the output has reached $enough. Returns the address of the next sequence, or 0 if the block is malformed.
  ;;
  ;; Copies move at least 16 bytes at a time and may overshoot, but only while both ranges have that much room; later copies overwrite
  ;; the excess. The first inner loop decodes the usual sequences with few branches, because text has too little pattern to predict them.
  ;; It leaves every other sequence, including a malformed one, to the general code after it, which decodes that sequence from its token on.
  ;; A length cannot overflow: it is at most 255 times the length of the source, and the memory is smaller than 16 MiB.
  (func $decode (param $at i32) (param $end i32) (param $target i32) (param $out i32) (param $enough i32) (param $limit i32) (result i32)
    (local $usualEnd i32)  ;; The usual sequences begin before this address in the target.
    (local $token i32)
    (local $length i32)
    (local $byte i32)
    (local $offset i32)
    (local $from i32)
    (local $stop i32)      ;; The end of the current copy in the target.
    (local $isLong i32)    ;; 1 if a length has a further byte, and 0 otherwise.
    (local $next i32)      ;; The end of the literals in the source.
    (local.set $usualEnd (i32.sub (local.get $limit) (i32.const 127)))
    (if (i32.lt_s (local.get $enough) (local.get $usualEnd)) (then (local.set $usualEnd (local.get $enough))))
    (block $malformed
      (loop $sequence
        ;; A usual sequence has at most 64 literals and a match of at most 64 bytes, so it reads at most 69 bytes and writes at most 128.
        (block $unusual
          (loop $usual
            (br_if $unusual (i32.ge_u (i32.add (local.get $at) (i32.const 69)) (local.get $end)))
            (br_if $unusual (i32.ge_s (local.get $out) (local.get $usualEnd)))
            (local.set $token (i32.load8_u (local.get $at)))
            (local.set $isLong (i32.shr_u (i32.add (local.get $token) (i32.const 16)) (i32.const 8)))
            (local.set $length (i32.add (i32.shr_u (local.get $token) (i32.const 4))
              (i32.and (i32.load8_u offset=1 (local.get $at)) (i32.sub (i32.const 0) (local.get $isLong)))))
            (local.set $from (i32.add (i32.add (local.get $at) (i32.const 1)) (local.get $isLong)))
            (i64.store (local.get $out) (i64.load (local.get $from)))
            (i64.store offset=8 (local.get $out) (i64.load offset=8 (local.get $from)))
            (if (i32.gt_u (local.get $length) (i32.const 16))
              (then
                (br_if $unusual (i32.gt_u (local.get $length) (i32.const 64)))
                (i64.store offset=16 (local.get $out) (i64.load offset=16 (local.get $from)))
                (i64.store offset=24 (local.get $out) (i64.load offset=24 (local.get $from)))
                (i64.store offset=32 (local.get $out) (i64.load offset=32 (local.get $from)))
                (i64.store offset=40 (local.get $out) (i64.load offset=40 (local.get $from)))
                (i64.store offset=48 (local.get $out) (i64.load offset=48 (local.get $from)))
                (i64.store offset=56 (local.get $out) (i64.load offset=56 (local.get $from)))))
            (local.set $next (i32.add (local.get $from) (local.get $length)))
            (local.set $stop (i32.add (local.get $out) (local.get $length)))

            (local.set $offset (i32.load16_u (local.get $next)))
            (local.set $from (i32.sub (local.get $stop) (local.get $offset)))
            (br_if $unusual (i32.lt_u (local.get $offset) (i32.const 8)))
            (br_if $unusual (i32.lt_s (local.get $from) (local.get $target)))
            (local.set $length (i32.and (local.get $token) (i32.const 15)))
            (local.set $isLong (i32.shr_u (i32.add (local.get $length) (i32.const 1)) (i32.const 4)))
            (local.set $length (i32.add (local.get $length)
              (i32.and (i32.load8_u offset=2 (local.get $next)) (i32.sub (i32.const 0) (local.get $isLong)))))
            (i64.store (local.get $stop) (i64.load (local.get $from)))
            (i64.store offset=8 (local.get $stop) (i64.load offset=8 (local.get $from)))
            (i64.store offset=16 (local.get $stop) (i64.load offset=16 (local.get $from)))
            (i64.store offset=24 (local.get $stop) (i64.load offset=24 (local.get $from)))
            (if (i32.gt_u (local.get $length) (i32.const 28))
              (then
                (br_if $unusual (i32.gt_u (local.get $length) (i32.const 60)))
                (i64.store offset=32 (local.get $stop) (i64.load offset=32 (local.get $from)))
                (i64.store offset=40 (local.get $stop) (i64.load offset=40 (local.get $from)))
                (i64.store offset=48 (local.get $stop) (i64.load offset=48 (local.get $from)))
                (i64.store offset=56 (local.get $stop) (i64.load offset=56 (local.get $from)))))
            (local.set $at (i32.add (i32.add (local.get $next) (i32.const 2)) (local.get $isLong)))
            (local.set $out (i32.add (i32.add (local.get $stop) (i32.const 4)) (local.get $length)))
            (br $usual)))

        (br_if $malformed (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $token (i32.load8_u (local.get $at)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))

        (block $literalsCopied
          (block $general
            ;; The usual case is at most 14 literals, far from both ends. The 16 source bytes then include the offset.
            (br_if $general (i32.eq (local.get $length) (i32.const 15)))
            (br_if $general (i32.gt_u (i32.add (local.get $at) (i32.const 16)) (local.get $end)))
            (br_if $general (i32.gt_u (i32.add (local.get $out) (i32.const 16)) (local.get $limit)))
            (i64.store (local.get $out) (i64.load (local.get $at)))
            (i64.store offset=8 (local.get $out) (i64.load offset=8 (local.get $at)))
            (local.set $at (i32.add (local.get $at) (local.get $length)))
            (local.set $out (i32.add (local.get $out) (local.get $length)))
            (br $literalsCopied))
          (if (i32.eq (local.get $length) (i32.const 15))
            (then
              (loop $more
                (br_if $malformed (i32.ge_u (local.get $at) (local.get $end)))
                (local.set $byte (i32.load8_u (local.get $at)))
                (local.set $at (i32.add (local.get $at) (i32.const 1)))
                (local.set $length (i32.add (local.get $length) (local.get $byte)))
                (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))
          (br_if $malformed (i32.gt_u (local.get $length) (i32.sub (local.get $end) (local.get $at))))
          (br_if $malformed (i32.gt_u (local.get $length) (i32.sub (local.get $limit) (local.get $out))))
          (local.set $from (local.get $at))
          (local.set $at (i32.add (local.get $at) (local.get $length)))
          (local.set $stop (i32.add (local.get $out) (local.get $length)))
          ;; memory.copy calls into the runtime, which pays only for a long run.
          (if (i32.or
                (i32.gt_u (local.get $length) (i32.const 256))
                (i32.or
                  (i32.gt_u (i32.add (local.get $at) (i32.const 16)) (local.get $end))
                  (i32.gt_u (i32.add (local.get $stop) (i32.const 16)) (local.get $limit))))
            (then (memory.copy (local.get $out) (local.get $from) (local.get $length)))
            (else
              (loop $sixteen
                (i64.store (local.get $out) (i64.load (local.get $from)))
                (i64.store offset=8 (local.get $out) (i64.load offset=8 (local.get $from)))
                (local.set $from (i32.add (local.get $from) (i32.const 16)))
                (local.set $out (i32.add (local.get $out) (i32.const 16)))
                (br_if $sixteen (i32.lt_u (local.get $out) (local.get $stop))))))
          (local.set $out (local.get $stop))
          (if (i32.eq (local.get $at) (local.get $end))
            (then
              (br_if $malformed (i32.ne (local.get $out) (local.get $limit)))
              (global.set $reached (local.get $out))
              (return (local.get $at))))
          (br_if $malformed (i32.gt_u (i32.add (local.get $at) (i32.const 2)) (local.get $end))))

        ;; The subtraction turns an offset of 0 into the largest number, so one comparison checks both bounds.
        (local.set $offset (i32.load16_u (local.get $at)))
        (local.set $at (i32.add (local.get $at) (i32.const 2)))
        (br_if $malformed (i32.ge_u (i32.sub (local.get $offset) (i32.const 1)) (i32.sub (local.get $out) (local.get $target))))
        (local.set $from (i32.sub (local.get $out) (local.get $offset)))
        (local.set $length (i32.and (local.get $token) (i32.const 15)))
        (if (i32.eq (local.get $length) (i32.const 15))
          (then
            (loop $more
              (br_if $malformed (i32.ge_u (local.get $at) (local.get $end)))
              (local.set $byte (i32.load8_u (local.get $at)))
              (local.set $at (i32.add (local.get $at) (i32.const 1)))
              (local.set $length (i32.add (local.get $length) (local.get $byte)))
              (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))
        (local.set $stop (i32.add (i32.add (local.get $out) (local.get $length)) (i32.const 4)))
        (br_if $malformed (i32.gt_u (local.get $stop) (local.get $limit)))

        ;; A match may overlap its own output. Copies of eight bytes are correct from an offset of 8 on.
        (block $matchCopied
          (block $bytewise
            (if (i32.lt_u (local.get $offset) (i32.const 8))
              (then
                (br_if $bytewise (i32.or (i32.ne (local.get $offset) (i32.const 1)) (i32.lt_u (local.get $length) (i32.const 15))))
                (memory.fill (local.get $out) (i32.load8_u (local.get $from)) (i32.sub (local.get $stop) (local.get $out)))
                (br $matchCopied)))
            (loop $sixteen
              (br_if $bytewise (i32.gt_u (i32.add (local.get $out) (i32.const 16)) (local.get $limit)))
              (i64.store (local.get $out) (i64.load (local.get $from)))
              (i64.store offset=8 (local.get $out) (i64.load offset=8 (local.get $from)))
              (local.set $from (i32.add (local.get $from) (i32.const 16)))
              (local.set $out (i32.add (local.get $out) (i32.const 16)))
              (br_if $sixteen (i32.lt_u (local.get $out) (local.get $stop))))
            (br $matchCopied))
          (loop $one
            (i32.store8 (local.get $out) (i32.load8_u (local.get $from)))
            (local.set $from (i32.add (local.get $from) (i32.const 1)))
            (local.set $out (i32.add (local.get $out) (i32.const 1)))
            (br_if $one (i32.lt_u (local.get $out) (local.get $stop)))))
        (local.set $out (local.get $stop))
        (br_if $sequence (i32.lt_s (local.get $out) (local.get $enough)))
        ;; The last sequence has no match.
        (br_if $malformed (i32.eq (local.get $at) (local.get $end)))
        (global.set $reached (local.get $out))
        (return (local.get $at))))
    (i32.const 0)))
