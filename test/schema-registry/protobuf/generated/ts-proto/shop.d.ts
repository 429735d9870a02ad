import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { Money } from "./money.js";
export declare const protobufPackage = "shop";
export declare const protobufFileName = "shop.proto";
export declare enum State {
    OPEN = 0,
    PAID = 1,
    UNRECOGNIZED = -1
}
export interface Order {
    id: string;
    lines: Order_Line[];
    labels: {
        [key: string]: string;
    };
    at: Date | undefined;
    state: State;
}
export declare enum Order_Kind {
    PLAIN = 0,
    UNRECOGNIZED = -1
}
export interface Order_Gift {
    text: string;
}
export interface Order_Line {
    article: string;
    price: Money | undefined;
}
export interface Order_LabelsEntry {
    key: string;
    value: string;
}
export interface Refund {
    id: string;
}
export declare const Order: MessageFns<Order>;
export declare const Order_Gift: MessageFns<Order_Gift>;
export declare const Order_Line: MessageFns<Order_Line>;
export declare const Order_LabelsEntry: MessageFns<Order_LabelsEntry>;
export declare const Refund: MessageFns<Refund>;
type Builtin = Date | Function | Uint8Array | string | number | boolean | undefined;
export type DeepPartial<T> = T extends Builtin ? T : T extends globalThis.Array<infer U> ? globalThis.Array<DeepPartial<U>> : T extends ReadonlyArray<infer U> ? ReadonlyArray<DeepPartial<U>> : T extends {} ? {
    [K in keyof T]?: DeepPartial<T[K]>;
} : Partial<T>;
type KeysOfUnion<T> = T extends T ? keyof T : never;
export type Exact<P, I> = P extends Builtin ? P : P & {
    [K in keyof P as Extract<K, keyof I>]: Exact<P[K], I[K & keyof I]>;
} & {
    [K in Exclude<keyof I, KeysOfUnion<P>>]: never;
};
export interface MessageFns<T> {
    encode(message: T, writer?: BinaryWriter): BinaryWriter;
    decode(input: BinaryReader | Uint8Array, length?: number): T;
    create<I extends Exact<DeepPartial<T>, I>>(base?: I): T;
    fromPartial<I extends Exact<DeepPartial<T>, I>>(object: I): T;
}
export {};
