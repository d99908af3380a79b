//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// The bytes of a vector count 32, 31, …, 1 times in the high sum.
DATA weights<>+0(SB)/8, $0x191a1b1c1d1e1f20
DATA weights<>+8(SB)/8, $0x1112131415161718
DATA weights<>+16(SB)/8, $0x090a0b0c0d0e0f10
DATA weights<>+24(SB)/8, $0x0102030405060708
GLOBL weights<>(SB), RODATA|NOPTR, $32

// func adlerAVX2(a *adler, b *byte, n int)
TEXT ·adlerAVX2(SB), NOSPLIT, $0-24
	MOVQ     a+0(FP), DI
	MOVQ     b+8(FP), SI
	MOVQ     n+16(FP), CX
	VMOVD    adler_low(DI), X0
	VMOVD    adler_high(DI), X1
	VPXOR    Y2, Y2, Y2         // the sum of the low sums before each vector
	VPXOR    Y5, Y5, Y5
	VPCMPEQW Y6, Y6, Y6
	VPABSW   Y6, Y6             // ones
	VMOVDQU  weights<>(SB), Y7

vector:
	VMOVDQU    (SI), Y3
	VPADDD     Y0, Y2, Y2
	VPSADBW    Y5, Y3, Y4
	VPADDD     Y4, Y0, Y0
	VPMADDUBSW Y7, Y3, Y3
	VPMADDWD   Y6, Y3, Y3
	VPADDD     Y3, Y1, Y1
	ADDQ       $32, SI
	SUBQ       $32, CX
	JNE        vector

	VPSLLD       $5, Y2, Y2
	VPADDD       Y2, Y1, Y1
	VPHADDD      Y1, Y0, Y0
	VPHADDD      Y0, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VMOVQ        X0, (DI)
	VZEROUPPER
	RET
