// Generated from the OpenAPI document by `clients/check.sh --generate KASSA`. Do not edit.

import type { Kassa } from "../client.js";
import type * as types from "../exact/types.js";
import type { List } from "../lists.js";
import type { RequestOptions } from "../options.js";
import type { BulkResult } from "../results.js";

export interface ExactOperations extends Kassa {
  /** List customers. */
  listCustomers(query?: types.ListCustomersQuery, options?: RequestOptions): List<types.Customer>;

  /** Open or adjust any number of customers. Each is done or refused by itself. */
  putCustomers(
    rows: readonly types.CustomerRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Customer, types.RefusedCustomer>>;

  /** Show a customer. */
  getCustomer(customer: string, options?: RequestOptions): Promise<types.Customer>;

  /** Open a customer, unless there is one with this id. */
  putCustomer(customer: string, options?: RequestOptions): Promise<types.Customer>;

  /** Show an adjustment of a wallet. */
  getWalletAdjustment(customer: string, id: string, options?: RequestOptions): Promise<types.Entry>;

  /** Add money to a wallet, or take some. */
  adjustWallet(
    customer: string,
    id: string,
    body: types.WalletAdjustment,
    options?: RequestOptions,
  ): Promise<types.Entry>;

  /** List a customer's entries, newest first. */
  listCustomerEntries(
    customer: string,
    query?: types.ListCustomerEntriesQuery,
    options?: RequestOptions,
  ): List<types.Entry>;

  /** List a customer's orders, newest first. */
  listOrders(customer: string, query?: types.ListOrdersQuery, options?: RequestOptions): List<types.Order>;

  /** Show an order. */
  getOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order>;

  /** Make a purchase. A repeat shows the order as it is now. */
  placeOrder(customer: string, id: string, body: types.Purchase, options?: RequestOptions): Promise<types.Order>;

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  captureOrder(customer: string, id: string, body?: types.Capture, options?: RequestOptions): Promise<types.Order>;

  /** Move the end of a hold to a later time. */
  extendOrder(customer: string, id: string, body: types.Extension, options?: RequestOptions): Promise<types.Order>;

  /** Record money that has moved for an order, such as the transfer for an invoice, or a chargeback. */
  recordPayment(
    customer: string,
    id: string,
    payment: string,
    body: types.NewPayment,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset first. */
  refundOrder(
    customer: string,
    id: string,
    refund: string,
    body: types.NewRefund,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /**
   * Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
   * money.
   */
  failRefund(
    customer: string,
    id: string,
    refund: string,
    body: types.NewFailure,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /**
   * Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
   * recalls nothing from the provider.
   */
  voidRefund(
    customer: string,
    id: string,
    refund: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** End a hold, and make sure that the order is never paid. */
  releaseOrder(customer: string, id: string, options?: RequestOptions): Promise<types.Order>;

  /** Ship committed units. */
  shipOrder(
    customer: string,
    id: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Give a tracking number to a shipment that has none. */
  trackShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Take back a shipment whose parcel never left. */
  voidShipment(
    customer: string,
    id: string,
    shipment: string,
    body: types.NewVoid,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Follow every change of all accounts. */
  listEvents(query?: types.ListEventsQuery, options?: RequestOptions): List<types.Event>;

  /** List items. */
  listItems(query?: types.ListItemsQuery, options?: RequestOptions): List<types.Item>;

  /** Create or change any number of items. Each is done or refused by itself. */
  putItems(
    rows: readonly types.ItemRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Item, types.RefusedItem>>;

  /** Show an item. */
  getItem(sku: string, options?: RequestOptions): Promise<types.Item>;

  /** Create an item, or set its name, its prices, its locations and whether it is for sale. */
  putItem(sku: string, body?: types.ItemSettings, options?: RequestOptions): Promise<types.Item>;

  /** Show an adjustment of stock. */
  getStockAdjustment(sku: string, id: string, options?: RequestOptions): Promise<types.Entry>;

  /** Add, take, count or transfer units. */
  adjustStock(sku: string, id: string, body: types.StockAdjustment, options?: RequestOptions): Promise<types.Entry>;

  /** List an item's entries, newest first. */
  listItemEntries(sku: string, query?: types.ListItemEntriesQuery, options?: RequestOptions): List<types.Entry>;

  /** Find orders of all customers, by default newest first. */
  findOrders(query?: types.FindOrdersQuery, options?: RequestOptions): List<types.Order>;

  /** Make any number of purchases. Each is done or refused by itself. */
  placeOrders(
    orders: readonly types.PurchaseRow[],
    options?: RequestOptions,
  ): Promise<BulkResult<types.Order, types.RefusedPurchase>>;

  /** Show an order. */
  getOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order>;

  /**
   * Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the
   * provider.
   */
  captureOrderByRef(ref: string, body?: types.Capture, options?: RequestOptions): Promise<types.Order>;

  /** Move the end of a hold to a later time. */
  extendOrderByRef(ref: string, body: types.Extension, options?: RequestOptions): Promise<types.Order>;

  /** Record money that has moved for an order, such as the transfer for an invoice, or a chargeback. */
  recordPaymentByRef(
    ref: string,
    payment: string,
    body: types.NewPayment,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset first. */
  refundOrderByRef(ref: string, refund: string, body: types.NewRefund, options?: RequestOptions): Promise<types.Order>;

  /**
   * Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that
   * money.
   */
  failRefundByRef(ref: string, refund: string, body: types.NewFailure, options?: RequestOptions): Promise<types.Order>;

  /**
   * Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This
   * recalls nothing from the provider.
   */
  voidRefundByRef(ref: string, refund: string, body: types.NewVoid, options?: RequestOptions): Promise<types.Order>;

  /** End a hold, and make sure that the order is never paid. */
  releaseOrderByRef(ref: string, options?: RequestOptions): Promise<types.Order>;

  /** Ship committed units. */
  shipOrderByRef(
    ref: string,
    shipment: string,
    body?: types.NewShipment,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Give a tracking number to a shipment that has none. */
  trackShipmentByRef(
    ref: string,
    shipment: string,
    body: types.Tracking,
    options?: RequestOptions,
  ): Promise<types.Order>;

  /** Take back a shipment whose parcel never left. */
  voidShipmentByRef(ref: string, shipment: string, body: types.NewVoid, options?: RequestOptions): Promise<types.Order>;

  /** Sum sales and refunds by day and currency. */
  reportSales(query?: types.ReportSalesQuery, options?: RequestOptions): Promise<types.SalesReport>;
}
