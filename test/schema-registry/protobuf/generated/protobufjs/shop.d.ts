import * as $protobuf from "protobufjs";
import Long = require("long");

export namespace shop {

    enum State {
        OPEN = 0,
        PAID = 1
    }

    interface IOrder extends shop.Order.$Properties {
    }

    class Order {
        constructor(properties?: shop.Order.$Properties);
        $unknowns?: Uint8Array[];
        id: string;
        lines: shop.Order.Line.$Properties[];
        labels: { [k: string]: string };
        at?: (google.protobuf.Timestamp.$Properties|null);
        state: shop.State;
        static create(properties: shop.Order.$Shape): shop.Order & shop.Order.$Shape;
        static create(properties?: shop.Order.$Properties): shop.Order;
        static encode(message: shop.Order.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
        static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): shop.Order & shop.Order.$Shape;
        static verify(message: { [k: string]: any }): (string|null);
        static getTypeUrl(prefix?: string): string;
    }

    namespace Order {
        interface $Properties {
            id?: (string|null);
            lines?: (shop.Order.Line.$Properties[]|null);
            labels?: ({ [k: string]: string }|null);
            at?: (google.protobuf.Timestamp.$Properties|null);
            state?: (shop.State|null);
            $unknowns?: Uint8Array[];
        }
        type $Shape = shop.Order.$Properties;

        enum Kind {
            PLAIN = 0
        }

        interface IGift extends shop.Order.Gift.$Properties {
        }

        class Gift {
            constructor(properties?: shop.Order.Gift.$Properties);
            $unknowns?: Uint8Array[];
            text: string;
            static create(properties: shop.Order.Gift.$Shape): shop.Order.Gift & shop.Order.Gift.$Shape;
            static create(properties?: shop.Order.Gift.$Properties): shop.Order.Gift;
            static encode(message: shop.Order.Gift.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): shop.Order.Gift & shop.Order.Gift.$Shape;
            static verify(message: { [k: string]: any }): (string|null);
            static getTypeUrl(prefix?: string): string;
        }

        namespace Gift {
            interface $Properties {
                text?: (string|null);
                $unknowns?: Uint8Array[];
            }
            type $Shape = shop.Order.Gift.$Properties;
        }

        interface ILine extends shop.Order.Line.$Properties {
        }

        class Line {
            constructor(properties?: shop.Order.Line.$Properties);
            $unknowns?: Uint8Array[];
            article: string;
            price?: (common.Money.$Properties|null);
            static create(properties: shop.Order.Line.$Shape): shop.Order.Line & shop.Order.Line.$Shape;
            static create(properties?: shop.Order.Line.$Properties): shop.Order.Line;
            static encode(message: shop.Order.Line.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): shop.Order.Line & shop.Order.Line.$Shape;
            static verify(message: { [k: string]: any }): (string|null);
            static getTypeUrl(prefix?: string): string;
        }

        namespace Line {
            interface $Properties {
                article?: (string|null);
                price?: (common.Money.$Properties|null);
                $unknowns?: Uint8Array[];
            }
            type $Shape = shop.Order.Line.$Properties;
        }
    }

    interface IRefund extends shop.Refund.$Properties {
    }

    class Refund {
        constructor(properties?: shop.Refund.$Properties);
        $unknowns?: Uint8Array[];
        id: string;
        static create(properties: shop.Refund.$Shape): shop.Refund & shop.Refund.$Shape;
        static create(properties?: shop.Refund.$Properties): shop.Refund;
        static encode(message: shop.Refund.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
        static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): shop.Refund & shop.Refund.$Shape;
        static verify(message: { [k: string]: any }): (string|null);
        static getTypeUrl(prefix?: string): string;
    }

    namespace Refund {
        interface $Properties {
            id?: (string|null);
            $unknowns?: Uint8Array[];
        }
        type $Shape = shop.Refund.$Properties;
    }
}

export namespace google {

    namespace protobuf {

        interface ITimestamp extends google.protobuf.Timestamp.$Properties {
        }

        class Timestamp {
            constructor(properties?: google.protobuf.Timestamp.$Properties);
            $unknowns?: Uint8Array[];
            seconds: (number|Long);
            nanos: number;
            static create(properties: google.protobuf.Timestamp.$Shape): google.protobuf.Timestamp & google.protobuf.Timestamp.$Shape;
            static create(properties?: google.protobuf.Timestamp.$Properties): google.protobuf.Timestamp;
            static encode(message: google.protobuf.Timestamp.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
            static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): google.protobuf.Timestamp & google.protobuf.Timestamp.$Shape;
            static verify(message: { [k: string]: any }): (string|null);
            static getTypeUrl(prefix?: string): string;
        }

        namespace Timestamp {
            interface $Properties {
                seconds?: (number|Long|null);
                nanos?: (number|null);
                $unknowns?: Uint8Array[];
            }
            type $Shape = google.protobuf.Timestamp.$Properties;
        }
    }
}

export namespace common {

    interface IMoney extends common.Money.$Properties {
    }

    class Money {
        constructor(properties?: common.Money.$Properties);
        $unknowns?: Uint8Array[];
        currency: string;
        cents: number;
        static create(properties: common.Money.$Shape): common.Money & common.Money.$Shape;
        static create(properties?: common.Money.$Properties): common.Money;
        static encode(message: common.Money.$Properties, writer?: $protobuf.Writer): $protobuf.Writer;
        static decode(reader: ($protobuf.Reader|Uint8Array), length?: number): common.Money & common.Money.$Shape;
        static verify(message: { [k: string]: any }): (string|null);
        static getTypeUrl(prefix?: string): string;
    }

    namespace Money {
        interface $Properties {
            currency?: (string|null);
            cents?: (number|null);
            $unknowns?: Uint8Array[];
        }
        type $Shape = common.Money.$Properties;
    }
}
