//go:build !purego

#include "textflag.h"

// groups permutes groups of four pixels so that the unpacking below restores their order.
DATA groups<>+0(SB)/8, $0x0000000400000000
DATA groups<>+8(SB)/8, $0x0000000c00000008
DATA groups<>+16(SB)/8, $0x0000000500000001
DATA groups<>+24(SB)/8, $0x0000000d00000009
DATA groups<>+32(SB)/8, $0x0000000600000002
DATA groups<>+40(SB)/8, $0x0000000e0000000a
DATA groups<>+48(SB)/8, $0x0000000700000003
DATA groups<>+56(SB)/8, $0x0000000f0000000b
GLOBL groups<>(SB), RODATA|NOPTR, $64

// PLANE looks up one byte of each value in a table of four registers. K1 marks the pixels
// whose values are in the table's upper half.
#define PLANE(t0, t1, t2, t3, to) \
	VMOVDQA64 Z16, to; \
	VMOVDQA64 Z16, Z17; \
	VPERMI2B t1, t0, to; \
	VPERMI2B t3, t2, Z17; \
	VMOVDQU8 Z17, K1, to

// func lookUpVBMI(out *float32, src *byte, planes *[4][256]byte, blocks int)
TEXT ·lookUpVBMI(SB), NOSPLIT, $0-32
	MOVQ out+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ planes+16(FP), DX
	MOVQ blocks+24(FP), CX
	VMOVDQU64 0(DX), Z0
	VMOVDQU64 64(DX), Z1
	VMOVDQU64 128(DX), Z2
	VMOVDQU64 192(DX), Z3
	VMOVDQU64 256(DX), Z4
	VMOVDQU64 320(DX), Z5
	VMOVDQU64 384(DX), Z6
	VMOVDQU64 448(DX), Z7
	VMOVDQU64 512(DX), Z8
	VMOVDQU64 576(DX), Z9
	VMOVDQU64 640(DX), Z10
	VMOVDQU64 704(DX), Z11
	VMOVDQU64 768(DX), Z12
	VMOVDQU64 832(DX), Z13
	VMOVDQU64 896(DX), Z14
	VMOVDQU64 960(DX), Z15
	VMOVDQU64 groups<>(SB), Z31

block:
	VPERMD (SI), Z31, Z16
	VPMOVB2M Z16, K1
	PLANE(Z0, Z1, Z2, Z3, Z20)
	PLANE(Z4, Z5, Z6, Z7, Z21)
	PLANE(Z8, Z9, Z10, Z11, Z22)
	PLANE(Z12, Z13, Z14, Z15, Z23)
	VPUNPCKLBW Z21, Z20, Z24
	VPUNPCKHBW Z21, Z20, Z25
	VPUNPCKLBW Z23, Z22, Z26
	VPUNPCKHBW Z23, Z22, Z27
	VPUNPCKLWD Z26, Z24, Z20
	VPUNPCKHWD Z26, Z24, Z21
	VPUNPCKLWD Z27, Z25, Z22
	VPUNPCKHWD Z27, Z25, Z23
	VMOVDQU64 Z20, 0(DI)
	VMOVDQU64 Z21, 64(DI)
	VMOVDQU64 Z22, 128(DI)
	VMOVDQU64 Z23, 192(DI)
	ADDQ $64, SI
	ADDQ $256, DI
	DECQ CX
	JNZ block
	VZEROUPPER
	RET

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
