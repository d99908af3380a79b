//go:build !purego

package rng

import "golang.org/x/sys/cpu"

var hasGroups = cpu.X86.HasAVX512F

//go:noescape
func philoxAVX512(words *[4 * group]uint32, counter *[4]uint32, key *[2]uint32)

func philoxGroup(words *[4 * group]uint32, counter [4]uint32, key [2]uint32) {
	if hasGroups {
		philoxAVX512(words, &counter, &key)
	} else {
		philoxBlocks(words, counter, key)
	}
}
