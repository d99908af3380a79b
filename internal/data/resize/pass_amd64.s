//go:build !purego

#include "textflag.h"

// TWO stores the two columns in x at an offset from R10.
#define TWO(x, offset) \
	VPMOVZXBD x, Y8;          \
	VPSRLDQ   $8, x, x;       \
	VPMOVZXBD x, Y9;          \
	VMOVDQU   Y8, offset(R10); \
	VMOVDQU   Y9, (offset+32)(R10)

// func spreadAVX2(lanes *[4]uint64, src *byte, stride, width int)
TEXT ·spreadAVX2(SB), NOSPLIT, $0-32
	MOVQ lanes+0(FP), DI
	MOVQ src+8(FP), SI
	MOVQ stride+16(FP), DX
	MOVQ width+24(FP), CX
	LEAQ (DX)(DX*2), BX
	SUBQ $8, CX
	XORQ AX, AX

columns:
	CMPQ    AX, CX
	CMOVQGT CX, AX // the last eight may overlap the ones before
	LEAQ    (SI)(AX*1), R8
	LEAQ    (R8)(DX*4), R9
	VMOVQ   (R8), X0
	VMOVQ   (R8)(DX*1), X1
	VMOVQ   (R8)(DX*2), X2
	VMOVQ   (R8)(BX*1), X3
	VMOVQ   (R9), X4
	VMOVQ   (R9)(DX*1), X5
	VMOVQ   (R9)(DX*2), X6
	VMOVQ   (R9)(BX*1), X7

	VPUNPCKLBW X1, X0, X0
	VPUNPCKLBW X3, X2, X2
	VPUNPCKLBW X5, X4, X4
	VPUNPCKLBW X7, X6, X6
	VPUNPCKHWD X2, X0, X1
	VPUNPCKLWD X2, X0, X0
	VPUNPCKHWD X6, X4, X5
	VPUNPCKLWD X6, X4, X4
	VPUNPCKHDQ X4, X0, X2
	VPUNPCKLDQ X4, X0, X0
	VPUNPCKHDQ X5, X1, X3
	VPUNPCKLDQ X5, X1, X1

	MOVQ AX, R10
	SHLQ $5, R10
	ADDQ DI, R10
	TWO(X0, 0)
	TWO(X2, 64)
	TWO(X1, 128)
	TWO(X3, 192)
	CMPQ AX, CX
	LEAQ 8(AX), AX
	JLT  columns
	VZEROUPPER
	RET

// func weightedAVX2(dst *byte, stride int, lanes *[4]uint64, spans *span, n int, taps *uint64)
TEXT ·weightedAVX2(SB), NOSPLIT, $0-48
	MOVQ         dst+0(FP), DI
	MOVQ         stride+8(FP), DX
	MOVQ         lanes+16(FP), SI
	MOVQ         spans+24(FP), BX
	MOVQ         n+32(FP), CX
	MOVQ         taps+40(FP), R8
	MOVL         $(1<<21), AX
	VMOVD        AX, X3
	VPBROADCASTD X3, Y3

span:
	MOVL    (BX), AX
	MOVL    4(BX), R9
	SHLQ    $5, AX
	ADDQ    SI, AX
	LEAQ    (R8)(R9*8), R9
	VMOVDQA Y3, Y0

tap:
	VPBROADCASTD (R8), Y1
	VPMULLD      (AX), Y1, Y1
	VPADDD       Y1, Y0, Y0
	ADDQ         $32, AX
	ADDQ         $8, R8
	CMPQ         R8, R9
	JNE          tap

	VPSRAD       $22, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPACKSSDW    X1, X0, X0
	VPACKUSWB    X0, X0, X0
	VMOVQ        X0, (DI)
	ADDQ         DX, DI
	ADDQ         $8, BX
	DECQ         CX
	JNE          span
	VZEROUPPER
	RET
