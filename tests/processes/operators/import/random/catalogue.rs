//! The products of a random shop at Shopify or WooCommerce, what its staff do to them, and what its export then says.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedMutRandom, IndexedRandom};
use std::collections::BTreeMap;

const OPTIONS: [&str; 5] = ["Red", "Blue", "Light green", "XL", "3.5"];
/// So few SKUs are drawn from that an old one often comes back, also for another product.
const SKUS: u32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Shopify,
    WooCommerce,
}

struct Product {
    number: u32,
    handle: String,
    is_published: bool,
    /// The images beyond the first, for each of which Shopify writes a row.
    further_images: usize,
    /// A product without options has one variant.
    variants: Vec<Variant>,
}

struct Variant {
    number: u32,
    sku: Option<String>,
    option: Option<&'static str>,
    price: u32,
    /// WooCommerce can turn one variation off.
    is_enabled: bool,
}

pub struct Catalogue {
    platform: Platform,
    products: Vec<Product>,
    last_number: u32,
    random: StdRng,
}

/// A file, and what it states.
pub struct Export {
    pub text: String,
    /// By the ids of the rows.
    pub statements: BTreeMap<String, Statement>,
}

#[derive(Debug)]
pub struct Statement {
    pub price: Option<u32>,
    /// `None` if the file does not say.
    pub is_published: Option<bool>,
}

/// The columns of one export, and its rows so far.
struct Sheet {
    columns: Vec<&'static str>,
    export: Export,
}

impl Catalogue {
    pub fn new(platform: Platform, random: StdRng) -> Self {
        let mut catalogue = Self { platform, products: Vec::new(), last_number: 0, random };
        (0..6).for_each(|_| catalogue.add_product());
        catalogue
    }

    fn add_product(&mut self) {
        let options = if self.random.random_bool(0.5) { &[None][..] } else { &[Some("S"), Some("M")] };
        let number = self.new_number();
        let is_published = self.random.random_bool(0.6);
        let further_images = self.random.random_range(0..3);
        let handle = format!("product-{number}");
        self.products.push(Product { number, handle, is_published, further_images, variants: Vec::new() });
        for option in options {
            let variant = self.new_variant(*option);
            self.products.last_mut().unwrap().variants.push(variant);
        }
    }

    fn new_number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    fn new_variant(&mut self, option: Option<&'static str>) -> Variant {
        let price = self.random.random_range(1..100);
        Variant { number: self.new_number(), sku: self.new_sku(), option, price, is_enabled: true }
    }

    /// A SKU that no variant has now, or none.
    fn new_sku(&mut self) -> Option<String> {
        let sku = Some(format!("SKU-{}", self.random.random_range(0..SKUS)));
        let is_taken = self.products.iter().flat_map(|product| &product.variants).any(|it| it.sku == sku);
        sku.filter(|_| !is_taken && self.random.random_bool(0.6))
    }

    /// Makes the changes of one day.
    pub fn change(&mut self) {
        for _ in 0..self.random.random_range(0..3) {
            match self.random.random_range(0..10) {
                0 | 1 => self.add_product(),
                2 if self.products.len() > 2 => {
                    self.products.swap_remove(self.random.random_range(0..self.products.len()));
                }
                _ => self.change_product(),
            }
        }
    }

    fn change_product(&mut self) {
        let option = *OPTIONS.choose(&mut self.random).unwrap();
        let other = self.new_variant(Some(option));
        let product = self.products.choose_mut(&mut self.random).unwrap();
        let is_option_free = product.variants.iter().all(|variant| variant.option != Some(option));
        let count = product.variants.len();
        let index = self.random.random_range(0..count);
        let variant = &mut product.variants[index];
        match self.random.random_range(0..10) {
            0 => variant.sku = other.sku,
            1 => product.handle = format!("product-{}", other.number),
            2 if is_option_free && variant.option.is_some() => variant.option = Some(option),
            3 | 8 if is_option_free => {
                variant.option.get_or_insert("Plain");
                product.variants.push(other);
            }
            4 if count > 1 => _ = product.variants.remove(index),
            5 => product.further_images = self.random.random_range(0..3),
            6 => product.is_published = !product.is_published,
            7 if variant.option.is_some() => variant.is_enabled = !variant.is_enabled,
            _ => variant.price = other.price,
        }
    }

    /// A `complete` export has all columns and cells. Any other may lack columns, statuses, and the rows of products.
    pub fn export(&mut self, complete: bool) -> Export {
        let mut columns = match self.platform {
            Platform::Shopify => {
                vec![
                    "Handle",
                    "Title",
                    "Published",
                    "Option1 Value",
                    "Variant SKU",
                    "Variant Price",
                    "Image Src",
                    "Status",
                ]
            }
            Platform::WooCommerce => {
                vec!["ID", "Type", "SKU", "Name", "Published", "Regular price", "Parent"]
            }
        };
        let chance_of_loss = |column: &str| match column {
            "Handle" | "ID" | "Variant Price" | "Regular price" => 0.0,
            "Variant SKU" | "SKU" | "Option1 Value" => 0.1,
            _ => 0.4,
        };
        columns.retain(|column| complete || !self.random.random_bool(chance_of_loss(column)));
        let export = Export { text: columns.join(",") + "\n", statements: BTreeMap::new() };
        let mut sheet = Sheet { columns, export };
        for product in &self.products {
            let mut is_kept = || complete || self.random.random_bool(0.85);
            let (has_own_row, has_status) = (is_kept(), is_kept());
            let status = (has_own_row && has_status).then_some(product.is_published);
            match self.platform {
                Platform::Shopify => sheet.add_shopify_product(product, has_own_row, status),
                Platform::WooCommerce => sheet.add_woocommerce_product(product, has_own_row, status),
            }
        }
        sheet.export
    }
}

impl Sheet {
    fn has(&self, column: &str) -> bool {
        self.columns.contains(&column)
    }

    fn add_row(&mut self, cells: &[(&str, &str)]) {
        let cell = |column: &&str| cells.iter().find(|(name, _)| name == column).map_or("", |(_, cell)| cell);
        self.export.text += &(Vec::from_iter(self.columns.iter().map(cell)).join(",") + "\n");
    }

    fn state(&mut self, id: String, price: Option<u32>, is_published: Option<bool>) {
        self.export.statements.insert(id, Statement { price, is_published });
    }

    /// The product's own row is that of its first variant. `status` is what that row says.
    fn add_shopify_product(&mut self, product: &Product, has_own_row: bool, status: Option<bool>) {
        let handle = &*product.handle;
        let is_stated = self.has("Status") || self.has("Published");
        for (index, variant) in product.variants.iter().enumerate().skip((!has_own_row).into()) {
            let price = variant.price.to_string();
            let mut cells = vec![
                ("Handle", handle),
                ("Option1 Value", variant.option.unwrap_or("Default Title")),
                ("Variant SKU", variant.sku.as_deref().unwrap_or_default()),
                ("Variant Price", &price),
            ];
            if index == 0 {
                cells.push(("Title", "Product"));
                cells.extend(status.map(|it| ("Status", if it { "active" } else { "draft" })));
                cells.extend(status.map(|it| ("Published", if it { "true" } else { "false" })));
            }
            self.add_row(&cells);
            let option = variant.option.filter(|_| self.has("Option1 Value"));
            let made_id = option.map_or(handle.to_owned(), |option| format!("{handle}:{option}"));
            let id = variant.sku.clone().filter(|_| self.has("Variant SKU")).unwrap_or(made_id);
            self.state(id, Some(variant.price), status.filter(|_| is_stated));
        }
        for _ in 0..product.further_images {
            self.add_row(&[("Handle", handle), ("Image Src", "image.png")]);
        }
    }

    /// A product with options is a parent, whose variations have rows and statuses of their own.
    fn add_woocommerce_product(&mut self, product: &Product, has_own_row: bool, status: Option<bool>) {
        let cell = |status: Option<bool>| status.map_or("", |it| if it { "1" } else { "0" });
        let is_stated = self.has("Published");
        let is_parent = product.variants[0].option.is_some();
        let parent = format!("id:{}", product.number);
        if is_parent && has_own_row {
            self.add_row(&[
                ("ID", &product.number.to_string()),
                ("Type", "variable"),
                ("Published", cell(status)),
            ]);
            self.state(parent.clone(), None, Some(false));
        }
        for variant in product.variants.iter().filter(|_| is_parent || has_own_row) {
            let number = if is_parent { variant.number } else { product.number };
            let own_status = if is_parent { Some(variant.is_enabled) } else { status };
            self.add_row(&[
                ("ID", &number.to_string()),
                ("Type", if is_parent { "variation" } else { "simple" }),
                ("SKU", variant.sku.as_deref().unwrap_or_default()),
                ("Name", "Product"),
                ("Published", cell(own_status)),
                ("Regular price", &variant.price.to_string()),
                ("Parent", if is_parent { &parent } else { "" }),
            ]);
            let is_published = match own_status {
                Some(true) if is_parent && self.has("Parent") => status,
                Some(true) if is_parent && self.has("Type") => None,
                _ => own_status,
            };
            let id = variant.sku.clone().filter(|_| self.has("SKU")).unwrap_or(format!("id:{number}"));
            self.state(id, Some(variant.price), is_published.filter(|_| is_stated));
        }
    }
}
