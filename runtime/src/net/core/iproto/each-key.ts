/**
 * A select of one row for each of many keys, which routers send to storages: its key is a list of a bucket and a whole
 * primary key in turn, and its reply has a value for each of them.
 */

/** Its iterator, far from those of the protocol. Only in a request that names a bucket. */
export const EACH_KEY = 0x746f;

/** Of one request: nobody else is served until all are looked up. */
export const KEYS_MAX = 256;

/** In the place of a row that is not there: nil. */
export const NO_ROW = 0xc0;
/** In the place of one whose bucket or key is not as it should be: false. Asked for alone, it is told why. */
export const REFUSED_ROW = 0xc2;
