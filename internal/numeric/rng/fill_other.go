//go:build !amd64 || purego

package rng

func philoxGroup(words *[4 * group]uint32, counter [4]uint32, key [2]uint32) {
	philoxBlocks(words, counter, key)
}
