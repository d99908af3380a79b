//go:build !purego

#include "textflag.h"

// func fetchLines(p *byte, lines int)
TEXT ·fetchLines(SB), NOSPLIT, $0-16
	MOVQ p+0(FP), SI
	MOVQ lines+8(FP), CX

next:
	PREFETCHT0 (SI)
	ADDQ $64, SI
	DECQ CX
	JNZ  next
	RET
