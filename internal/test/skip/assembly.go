//go:build !purego

package skip

const pureGo = false
