/**
 * Stand-ins for the parts of YCSB's API that the binding uses, so that it can be tested without
 * YCSB.
 */
package site.ycsb;
